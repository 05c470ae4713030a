package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
)

var plainCodecs = serializer.NewCodecFactory(runtime.NewScheme()).WithoutConversion()

// Raw sends JSON bytes and discards answers: the hot paths of the harness
// (fake members, floor) must not cost more than needed.
type Raw struct{ c rest.Interface }

func newRaw(cfg *rest.Config) (*Raw, error) {
	c, err := rest.RESTClientFor(rawConfig(cfg))
	return &Raw{c}, err
}

func (r *Raw) post(ctx context.Context, path string, body []byte) ([]byte, error) {
	return r.c.Post().AbsPath(path).Body(body).DoRaw(ctx)
}

func (r *Raw) put(ctx context.Context, path string, body []byte) error {
	_, err := r.c.Put().AbsPath(path).Body(body).DoRaw(ctx)
	return err
}

// version sends a write, and returns the new resourceVersion.
func version(ctx context.Context, request *rest.Request, path string, body obj) (string, error) {
	answer, err := request.AbsPath(path).Body(mustJSON(body)).DoRaw(ctx)
	if err != nil {
		return "", err
	}
	// Decoding a whole Work would make the floor slower than a hub. No manifest has this field.
	_, rest, isFound := bytes.Cut(answer, []byte(`"resourceVersion":"`))
	if !isFound {
		return "", errors.New("the answer for " + path + " has no resourceVersion")
	}
	resourceVersion, _, _ := bytes.Cut(rest, []byte(`"`))
	return string(resourceVersion), nil
}

func (r *Raw) mergePatch(ctx context.Context, path string, body []byte) error {
	_, err := r.c.Patch(types.MergePatchType).AbsPath(path).Body(body).DoRaw(ctx)
	return err
}

func (r *Raw) get(ctx context.Context, path string) ([]byte, error) {
	return r.c.Get().AbsPath(path).DoRaw(ctx)
}

// watch streams events of path to fn until ctx ends; it starts with one
// synthetic ADDED event per existing object and reconnects when the server
// closes the stream, so fn must be idempotent. A label selector may follow the
// path after "?".
func (r *Raw) watch(ctx context.Context, path string, fn func(typ string, obj json.RawMessage)) {
	path, labels, _ := strings.Cut(path, "?")
	for ctx.Err() == nil {
		body, err := r.c.Get().AbsPath(path).Param("watch", "1").Param("labelSelector", labels).Stream(ctx)
		if err != nil {
			select {
			case <-ctx.Done():
			case <-time.After(200 * time.Millisecond):
			}
			continue
		}
		br := bufio.NewReaderSize(body, 1<<20)
		for {
			line, err := br.ReadBytes('\n')
			if len(line) > 1 {
				if typ, object, ok := splitEvent(line); ok && typ != "BOOKMARK" {
					if typ == "ERROR" {
						break
					}
					fn(typ, object)
				}
			}
			if err != nil {
				if err != io.EOF && ctx.Err() == nil {
					time.Sleep(50 * time.Millisecond)
				}
				break
			}
		}
		body.Close()
	}
}

// splitEvent returns the parts of a watch event without decoding it. It fails for a line that was cut off.
func splitEvent(line []byte) (typ string, object json.RawMessage, ok bool) {
	rest, hasType := bytes.CutPrefix(line, []byte(`{"type":"`))
	name, rest, hasObject := bytes.Cut(rest, []byte(`","object":`))
	object, isWhole := bytes.CutSuffix(rest, []byte("}\n"))
	return string(name), object, hasType && hasObject && isWhole
}
