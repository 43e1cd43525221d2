package rdb_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/rdb"
)

// readIndexes builds a file with a module's data and a key. Words are saved as integers, doubles or strings.
func readIndexes(t *testing.T, module string, version int, words string) string {
	t.Helper()
	id := uint64(0)
	for _, letter := range module {
		id = id<<6 | uint64(strings.IndexRune("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_", letter))
	}
	data := binary.BigEndian.AppendUint64([]byte{247, 0x81}, id<<10|uint64(version))
	for word := range strings.FieldsSeq("1 " + words) {
		if n, err := strconv.ParseInt(word, 0, 64); err == nil {
			data = binary.BigEndian.AppendUint64(append(data, 2, 0x81), uint64(n))
		} else if f, err := strconv.ParseFloat(word, 64); err == nil {
			data = binary.LittleEndian.AppendUint64(append(data, 4), math.Float64bits(f))
		} else {
			word = strings.Trim(word, "'") + "\x00"
			data = append(append(data, 5, byte(len(word))), word...)
		}
	}
	r, err := rdb.NewReader(bytes.NewReader(file("REDIS0012", string(data), "\x00", "\x00\x01k\x01v")), maxBytes)
	for found := ""; err == nil; {
		var record *rdb.Record
		if record, err = r.Next(); err != nil {
			break
		}
		if string(record.Key) == "k" {
			return found
		}
		found += fmt.Sprint(record.Indexes)
	}
	t.Fatalf("the key after %q was not read: %v", words, err)
	return ""
}

const savedIndex = `1 shop 0x34b 3  title 1 $.t 1 0x2b 0 0 2.5  tag 1 $.g 8 0x380 -1 7 ''  n 1 $.n 2 5 1
	JSON 2 a: b: 1 @n>0 1 $.l 1 $.s 1 p 0.5 9 0  2 der die  1 auto 1 g1  60000  1 current`

func TestSearchIndexes(t *testing.T) {
	want := "[{shop [ON JSON PREFIX 2 a: b: FILTER @n>0 LANGUAGE_FIELD $.l SCORE_FIELD $.s SCORE 0.5 LANGUAGE german " +
		"STOPWORDS 2 der die NOFREQS SCHEMA $.t AS title TEXT WEIGHT 2.5 NOSTEM PHONETIC dm:en SORTABLE UNF " +
		"$.g AS tag TAG CASESENSITIVE INDEXEMPTY INDEXMISSING $.n AS n NUMERIC SORTABLE NOINDEX] " +
		"[current] [PAYLOAD_FIELD p synonyms TEMPORARY] }]"
	if got := readIndexes(t, "ft_index0", 24, savedIndex); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	if got := readIndexes(t, "ft_index0", 23, "0"); got != "" {
		t.Errorf("got %s without indexes", got)
	}
}

func TestSearchVectorsInEachEncoding(t *testing.T) {
	const (
		common = " TYPE FLOAT64 DIM 3 DISTANCE_METRIC COSINE"
		flat   = "FLAT 6" + common
		hnsw   = "HNSW 12" + common + " M 8 EF_CONSTRUCTION 90 EF_RUNTIME 20"
	)
	for _, c := range []struct {
		version     int
		saved, want string
	}{
		{20, "0 1 3 2 1000 1024", flat},
		{21, "1 1 3 2 0 1000 8 90 20", hnsw},
		{23, "2 1 0 1 3 2 0 1000 8 90 20", hnsw},
		{24, "0 1 3 2 0 1000 1024", flat},
		{25, "0 1 3 2 0", flat},
		{25, "2 3 10240 1 3 2 0 0 32 200 0 10 0.01", "SVS-VAMANA 6" + common},
		{26, "2 1 0 1 3 2 0 8 90 20 0.01", hnsw},
		{27, "2 1 0 1 3 2 0 8 90 20 0.01 1", hnsw},
	} {
		words := "1 i 0x53 1 v 0 16 0 -1 24 " + c.saved + " HASH 1 '' 0 0 0 0 1.0 0 0 0"
		if c.version >= 24 {
			words += " 0"
		}
		if got := readIndexes(t, "ft_index0", c.version, words); !strings.Contains(got, "SCHEMA v VECTOR "+c.want+"]") {
			t.Errorf("version %d: got %s, want %s", c.version, got, c.want)
		}
	}
}

func TestUnknownSearchDataIsReportedAndSkipped(t *testing.T) {
	check := func(module string, version int, words string) {
		if got := readIndexes(t, module, version, words); !strings.Contains(got, "import from the running server") {
			t.Errorf("%s %d %q: got %s", module, version, words, got)
		}
	}
	check("Vk-Search", 1, "65536 1 protobuf")
	check("ft_index0", 28, savedIndex)
	check("ft_index0", 24, "-1")
	words := strings.Fields(savedIndex)
	for i := range words {
		check("ft_index0", 24, strings.Join(words[:i], " "))
		check("ft_index0", 24, strings.Join(words[:i+1], " ")+" 0.25 "+strings.Join(words[i+1:], " "))
	}
}
