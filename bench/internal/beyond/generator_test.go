package beyond

import (
	"bufio"
	"bytes"
	"compress/flate"
	"strings"
	"testing"
)

func TestValuesAreIncompressibleHex(t *testing.T) {
	const size = 100_001
	g := newGenerator(nil, 1, 1).write("SET", 1).hex(size)
	value := g.buf[len(g.buf)-size-2 : len(g.buf)-2]
	if g.argumentBytes != size || len(bytes.Trim(value, hexDigits)) > 0 {
		t.Fatalf("got %d argument bytes, %.40q; want %d hexadecimal digits", g.argumentBytes, value, size)
	}
	var compressed bytes.Buffer
	w, _ := flate.NewWriter(&compressed, flate.BestCompression)
	_, _ = w.Write(value)
	_ = w.Close()
	if compressed.Len() < size/2 {
		t.Errorf("%d digits compress to %d bytes, want at least four bits for each", size, compressed.Len())
	}
}

func TestOperationsDoNotAllocate(t *testing.T) {
	g := newGenerator(&keySpace{keys: 1000, ttlSeconds: 60}, 1, 1)
	g.buf = make([]byte, 0, 1<<20)
	for _, set := range dataSets {
		for _, w := range append([]workload{set.load}, set.workloads...) {
			if w.operation == nil {
				continue
			}
			g.reset()
			if allocations := testing.AllocsPerRun(10, func() { w.operation(g) }); allocations > 0 {
				t.Errorf("%s: %s: got %v allocations, want none", set.name, w.name, allocations)
			}
		}
	}
}

func TestReceiveFindsFailures(t *testing.T) {
	for reply, want := range map[string]string{
		"+OK\r\n":                     "",
		"*2\r\n$3\r\n-\r\n\r\n:1\r\n": "",
		"-UNKNOWN timeout\r\n":        "UNKNOWN timeout",
		"*2\r\n$-1\r\n$3\r\nabc\r\n":  missingData,
		"*0\r\n":                      missingData,
	} {
		c := &conn{reader: bufio.NewReader(strings.NewReader(reply))}
		got, err := c.receive(1)
		if got != want || err != nil || c.reader.Buffered() > 0 {
			t.Errorf("%q: got %q, %v, %d bytes left; want %q", reply, got, err, c.reader.Buffered(), want)
		}
	}
}
