package main

import (
	"fmt"
	"math/rand"
	"strings"
)

// The large app is like a real add-on: 60 objects and 4 MB, nearly all of it in CustomResourceDefinitions.
const (
	largeName        = "large"
	largeDefinitions = 20
	largeObjects     = 60
	largeBytes       = 4_000_000
)

// placed is an object with the path of its collection.
type placed struct {
	path string
	body obj
}

// schemas generates schemas that compress like real ones. Their texts have words of very different frequencies, and
// they share types, as operators share the types of a Pod.
type schemas struct {
	random *rand.Rand
	rank   *rand.Zipf
	words  []string
	types  []obj
}

func newSchemas() *schemas {
	s := &schemas{random: rand.New(rand.NewSource(1))}
	s.rank = rand.NewZipf(s.random, 1.3, 2, 2999)
	for range 3000 {
		word := make([]byte, 3+s.random.Intn(7))
		for i := range word {
			word[i] = "etaoinsrlcdupmfg"[s.random.Intn(16)]
		}
		s.words = append(s.words, string(word))
	}
	for range 40 {
		s.types = append(s.types, s.newType())
	}
	return s
}

func (s *schemas) text() string {
	words := make([]string, 8+s.random.Intn(40))
	for i := range words {
		words[i] = s.words[s.rank.Uint64()]
	}
	return strings.Join(words, " ")
}

func (s *schemas) newType() obj {
	fields := obj{}
	for range 4 + s.random.Intn(12) {
		fields[s.words[s.random.Intn(len(s.words))]] = obj{"type": "string", "description": s.text()}
	}
	return obj{"type": "object", "description": s.text(), "properties": fields}
}

// definition returns a CustomResourceDefinition of about that size. A fifth of its types are its own.
func (s *schemas) definition(number, bytes int) obj {
	fields := obj{}
	for size := 0; size < bytes; {
		field := s.types[s.random.Intn(len(s.types))]
		if len(fields)%5 == 0 {
			field = s.newType()
		}
		fields[fmt.Sprintf("field%d", len(fields))] = field
		size += len(mustJSON(field))
	}
	plural := fmt.Sprintf("thing%ds", number)
	schema := obj{"type": "object", "properties": obj{"spec": obj{"type": "object", "properties": fields}}}
	return obj{
		"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
		"metadata": obj{"name": plural + ".bench.example.com", "labels": obj{"app": largeName}},
		"spec": obj{
			"group": "bench.example.com", "scope": "Namespaced",
			"names":    obj{"kind": fmt.Sprintf("Thing%d", number), "plural": plural},
			"versions": []any{obj{"name": "v1", "served": true, "storage": true, "schema": obj{"openAPIV3Schema": schema}}},
		},
	}
}

// largeConfig is a ConfigMap of the large app with 2 KiB of text.
func largeConfig(number, version int) obj {
	s, config := newSchemas(), configMap(largeName, number, 16, version)
	s.random.Seed(int64(number))
	for data := config["data"].(obj); len(mustJSON(data)) < 2048; {
		data[fmt.Sprintf("key%d", len(data))] = s.text()
	}
	return config
}

// largeApp returns the objects, and their size as JSON.
func largeApp() (all []placed, bytes int) {
	inside := "/namespaces/" + largeName
	all = []placed{{"/api/v1/namespaces", namespace(largeName)}, {"/apis/apps/v1" + inside + "/deployments", deployment(largeName)}}
	for number := range largeObjects - largeDefinitions - len(all) {
		all = append(all, placed{"/api/v1" + inside + "/configmaps", largeConfig(number, 0)})
	}
	// The sizes range from 20 to 370 KB.
	s, unit := newSchemas(), largeBytes*97/100/(largeDefinitions*(largeDefinitions+1)/2)
	for number := 1; number <= largeDefinitions; number++ {
		all = append(all, placed{"/apis/apiextensions.k8s.io/v1/customresourcedefinitions", s.definition(number, number*unit)})
	}
	for _, o := range all {
		bytes += len(mustJSON(o.body))
	}
	return all, bytes
}

func largePlacement() obj {
	p := placement(largeName, largeName, pickAll(), rollingAtOnce())
	spec := p["spec"].(obj)
	spec["resourceSelectors"] = append(spec["resourceSelectors"].([]any), obj{
		"group": "apiextensions.k8s.io", "version": "v1", "kind": "CustomResourceDefinition",
		"labelSelector": obj{"matchLabels": obj{"app": largeName}},
	})
	return p
}
