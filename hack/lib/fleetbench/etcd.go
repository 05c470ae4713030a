package main

import (
	"bufio"
	"fmt"
	"net/http"
	"strconv"
	"strings"
)

// writtenBytes returns the size of all keys and values that were ever put into etcd.
func (e *Env) writtenBytes() int {
	answer, err := http.Get(e.etcdURL + "/metrics")
	if err != nil {
		panic(err)
	}
	defer answer.Body.Close()
	const name = "etcd_debugging_mvcc_total_put_size_in_bytes "
	for lines := bufio.NewScanner(answer.Body); lines.Scan(); {
		if text, ok := strings.CutPrefix(lines.Text(), name); ok {
			if bytes, err := strconv.ParseFloat(text, 64); err == nil {
				return int(bytes)
			}
		}
	}
	panic(fmt.Errorf("etcd has no metric %s", name))
}
