package traffic

import (
	"bufio"
	"bytes"
	"compress/flate"
	"strings"
	"testing"
)

func TestValuesAreIncompressibleHex(t *testing.T) {
	const size = 100_001
	g := NewPipeline(1, 1).Write("SET", 1).Hex(size)
	value := g.buf[len(g.buf)-size-2 : len(g.buf)-2]
	if g.ArgumentBytes != size || len(bytes.Trim(value, hexDigits)) > 0 {
		t.Fatalf("got %d argument bytes, %.40q; want %d hexadecimal digits", g.ArgumentBytes, value, size)
	}
	var compressed bytes.Buffer
	w, _ := flate.NewWriter(&compressed, flate.BestCompression)
	_, _ = w.Write(value)
	_ = w.Close()
	if compressed.Len() < size/2 {
		t.Errorf("%d digits compress to %d bytes, want at least four bits for each", size, compressed.Len())
	}
}

func TestReceiveFindsFailures(t *testing.T) {
	for reply, want := range map[string]string{
		"+OK\r\n":                     "",
		"*2\r\n$3\r\n-\r\n\r\n:1\r\n": "",
		"-UNKNOWN timeout\r\n":        "UNKNOWN timeout",
		"*2\r\n$-1\r\n$3\r\nabc\r\n":  MissingData,
		"*0\r\n":                      MissingData,
	} {
		c := &Conn{reader: bufio.NewReader(strings.NewReader(reply))}
		got, err := c.Receive(1)
		if got != want || err != nil || c.reader.Buffered() > 0 {
			t.Errorf("%q: got %q, %v, %d bytes left; want %q", reply, got, err, c.reader.Buffered(), want)
		}
	}
}
