package bulkload

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"

	"golang.org/x/text/encoding/charmap"

	"github.com/katakv/katakv/internal/testbed/require"
)

// readAll returns the records of an input whose key is "id", and the position before each.
func readAll(in io.Reader, config Config) (records []record, before []Position, err error) {
	config.Key = "id"
	if in, config.Converted, err = Text(in, config.Encoding); err != nil {
		return nil, nil, err
	}
	s, err := openSource(in, &config, func(Note) {})
	for err == nil || config.SkipBad && errors.As(err, new(badRecord)) {
		at := s.at()
		r, found, problem := s.next()
		if err = problem; found {
			records, before = append(records, r), append(before, at)
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return records, before, err
}

// TestCSV checks what is stored. If a case has a refusal, the file must get it unless the config is used.
func TestCSV(t *testing.T) {
	const plain = `{"id":"07","n":"a"}`
	skip := Config{SkipBad: true}
	with := func(c CSV) Config { return Config{CSV: c} }
	for name, test := range map[string]struct {
		text, refusal string
		config        Config
		want          string
	}{
		"empty":                       {},
		"only a header":               {text: "\ufeff\"id\";\"n\"\r\n"},
		"one column":                  {text: "id\na;b\nid\n", want: `{"id":"a;b"}{"id":"id"}`},
		"decimal commas":              {text: "id;a, b, c\n1;2,5\n", want: `{"id":"1","a, b, c":"2,5"}`},
		"spaces after commas":         {text: "\"n\", \"id\"\n\"a,b\" , 1\n", want: `{"n":"a,b","id":"1"}`},
		"spaces except before quotes": {text: "id, n, m\n1, a,\"b\"\n", want: `{"id":"1","n":"a","m":"b"}`},
		"spaces in cells":             {text: "id, n\n07,a\n8, b \n", want: plain + `{"id":"8","n":" b "}`},
		"quote inside a cell":         {text: "id\tn\n1\t<5\" disk\n", want: `{"id":"1","n":"<5\" disk"}`},
		"unnamed index":               {text: ",id\n0,7\n", want: `{"column1":"0","id":"7"}`},
		"exact case wins":             {text: "ID,id\n,7\n", want: `{"ID":"","id":"7"}`},
		"concatenated":                {text: strings.Repeat("\ufeff\"id\",n\n07,a\n", 2), want: plain + plain},
		"unusual sep":                 {text: "\"sep=^\"\nid^n\n07^a", want: plain},
		"mark overrides encoding":     {"\ufeffid\né", "", Config{Encoding: "cp1252"}, `{"id":"é"}`},
		"Windows":                     {"id\n\x80\xe9", "--encoding", Config{Encoding: "cp1252"}, `{"id":"€é"}`},
		"DOS header":                  {"id,\x82\n1,2", "--encoding", Config{Encoding: "cp850"}, `{"id":"1","é":"2"}`},
		"delimiter in a character":    {"id|n\n1|\x83|", "--encoding", Config{Encoding: "shift_jis"}, `{"id":"1","n":"ポ"}`},
		"two delimiters":              {"id;a,id\n1;2,3", "--delimiter", with(CSV{Delimiter: ";"}), `{"id":"1","a,id":"2,3"}`},
		"unusual delimiter":           {"id:n\n07:a", "--delimiter", with(CSV{Delimiter: ":"}), plain},
		"title like JSON":             {"[Export]\nid,n\n07,a", "--delimiter", with(CSV{Delimiter: ","}), plain},
		"title is the key":            {"ID\nid;n\n07;a", "line 1 or line 2", with(CSV{HeaderLine: 2}), plain},
		"title names the key":         {"Sorted by,id\n\nid,n\n07,a", "line 1 or line 3", with(CSV{HeaderLine: 3}), plain},
		"title like a header":         {"a,b\nid,n\n07,a", "--header-line", with(CSV{HeaderLine: 2}), plain},
		"no header":                   {"sep=;\n07;a\n", "--columns", with(CSV{Columns: []string{"id", "n"}}), plain},
		"duplicate names":             {"id,id\n07,a", "--columns", with(CSV{HeaderLine: 1, Columns: []string{"id", "n"}}), plain},
		"literal quotes":              {"id\n\"a\" b", "--no-quotes", with(CSV{NoQuotes: true}), `{"id":"\"a\" b"}`},
		"short row":                   {"n,id,m\na,1\n", "--pad-rows", with(CSV{PadRows: true}), `{"n":"a","id":"1","m":""}`},
		"long row":                    {"id,n\n1,2,5\n07,a", "line 2: the row has 3 cells", skip, plain},
		"no key":                      {"id,n\n07,a\n,9", "line 3: the key column", skip, plain},
		"JSON after a header":         {"id,n\n" + plain, "line 1: not a JSON object", skip, plain},
		"JSON after a long log":       {strings.Repeat("starting the export\n", sampleBytes/19) + plain, "no CSV header", skip, plain},
	} {
		t.Run(name, func(t *testing.T) {
			_, _, err := readAll(strings.NewReader(test.text), Config{})
			if test.refusal != "" && (err == nil || !strings.Contains(err.Error(), test.refusal)) {
				t.Errorf("without flags: got %v, want %q", err, test.refusal)
			}
			records, _, err := readAll(strings.NewReader(test.text), test.config)
			got := ""
			for _, r := range records {
				got += string(r.value)
			}
			if err != nil || got != test.want {
				t.Errorf("got %s, %v, want %s", got, err, test.want)
			}
		})
	}
}

func TestCSVRefusals(t *testing.T) {
	skip := Config{SkipBad: true}
	for want, test := range map[string]struct {
		text   string
		config Config
	}{
		"line 2: a quoted cell is never closed": {"id,n\n1,\"a\n2,b\n", skip},
		"line 2: a quoted cell has text after":  {"id,n\n1,\"a\n2,b\n3,\"c\"\n", skip},
		`line 2 is "sku;n"`:                     {"Title\nsku;n\n1;2\n", skip},
		"2 columns match":                       {"ID,Id\n1,2\n", skip},
		"more than 65536 cells":                 {"id,n\n" + strings.Repeat(",", maxColumns), skip},
		"the row is longer than":                {"id\n\"" + strings.Repeat("x", MaxLineBytes), skip},
		"Excel workbook":                        {"\xd0\xcf\x11\xe0\xa1", skip},
		"UTF-32":                                {"\xff\xfe\x00\x00i\x00\x00\x00", skip},
		"unknown --encoding":                    {"id\n", Config{Encoding: "ansi"}},
		"line 2: not valid shift_jis":           {"id\n\xe9 \n", Config{Encoding: "shift_jis"}},
		"the header could be line 1 or line 3":  {"Sorted by,ID,\n,,\nCustomer ID,n,m\n1,a,b\n", Config{}},
		"check the file and --header-line":      {"id\n", Config{CSV: CSV{HeaderLine: 9}}},
		"--columns names 3":                     {"1,2\n", Config{CSV: CSV{Columns: []string{"id", "a", "b"}}}},
	} {
		if _, _, err := readAll(strings.NewReader(test.text), test.config); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// TestCSVIsStreamed checks that rows are delivered before the input ends, and that a read error yields no partial row.
func TestCSVIsStreamed(t *testing.T) {
	const rows = 2 * sampleBytes / 1000
	text := "id,n\n" + strings.Repeat("1,"+strings.Repeat("x", 1000)+"\n", rows) + "2,cut"
	records, _, err := readAll(io.MultiReader(strings.NewReader(text), iotest.ErrReader(io.ErrClosedPipe)), Config{SkipBad: true})
	if len(records) != rows || !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("got %d records, %v, want %d and the read error", len(records), err, rows)
	}
}

// sheet is a random table, saved in a random dialect.
type sheet struct {
	text, encoding, key string
	rows                []map[string]string
	lines               []int64
}

func randomSheet(random *rand.Rand) (s sheet) {
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	delimiter, end, quoteAll := pick(",", ";", "\t", "|"), pick("\n", "\r\n", "\r"), random.IntN(3) == 0
	left, right := pick("", delimiter), pick("", delimiter+delimiter)
	write := func(cells ...string) {
		for i, cell := range cells {
			if quoteAll || strings.ContainsAny(cell, delimiter+"\"\r\n") || strings.HasPrefix(cell, " ") {
				cells[i] = `"` + strings.ReplaceAll(cell, `"`, `""`) + `"`
			}
		}
		s.text += left + strings.Join(cells, delimiter) + right + end + pick("", "", end, delimiter+end)
	}
	s.text, s.key = pick("", "", end, "sep="+delimiter+end), pick("id", "ID", "Id")
	for range random.IntN(3) {
		write(pick("Report", "Sales; March, 2024", "The \"best\"\nof all"))
	}
	names := []string{s.key, "Größe", "price, net", "two\nlines", "a;b|c"}[:2+random.IntN(4)]
	random.Shuffle(len(names), reflect.Swapper(names))
	cells := make([]string, len(names))
	for i, name := range names {
		cells[i] = pick("", " ") + name + pick("", " ", "\u00a0")
	}
	write(cells...)
	for n := range 1 + random.IntN(8) {
		want := map[string]string{}
		for i, name := range names {
			if cells[i] = ""; name == s.key {
				cells[i] = fmt.Sprintf("%03d", n)
			}
			for range random.IntN(4) {
				cells[i] += pick("007", "1,50", "1E5", "é€", " ", ";", "\t", "|", `"`, `\`, "\n", "\r", "\r\n", `{"id":1}`)
			}
			want[name] = cells[i]
		}
		line := 1 + strings.Count(s.text, "\n") + strings.Count(s.text, "\r") - strings.Count(s.text, "\r\n")
		s.rows, s.lines = append(s.rows, want), append(s.lines, int64(line))
		write(cells...)
	}
	s.text = strings.TrimSuffix(s.text, pick("", end))
	switch mark := pick("", "\ufeff"); random.IntN(3) {
	case 0:
		s.text = mark + s.text
	case 1:
		order := []binary.ByteOrder{binary.LittleEndian, binary.BigEndian}[random.IntN(2)]
		text, _ := binary.Append(nil, order, utf16.Encode([]rune(mark+s.text)))
		s.text = string(text)
		if mark == "" {
			s.encoding = map[binary.ByteOrder]string{binary.LittleEndian: "utf-16le", binary.BigEndian: "utf-16be"}[order]
		}
	default:
		s.encoding = "windows-1252"
		s.text, _ = charmap.Windows1252.NewEncoder().String(s.text)
	}
	return s
}

// TestRandomSheets checks that every dialect yields the same cells and correct line numbers, also when resumed.
func TestRandomSheets(t *testing.T) {
	first, count := require.Seed(t), uint64(500)
	if require.Full() {
		count = 20_000
	}
	for seed := first; seed < first+count; seed++ {
		random := rand.New(rand.NewPCG(seed, 0))
		s := randomSheet(random)
		config := Config{Encoding: s.encoding}
		records, before, err := readAll(iotest.OneByteReader(strings.NewReader(s.text)), config)
		if err != nil || len(records) != len(s.rows) {
			t.Fatalf("seed %d: got %d of %d records, %v, from %q", seed, len(records), len(s.rows), err, s.text)
		}
		for i, r := range records {
			var got map[string]string
			if err := json.Unmarshal(r.value, &got); err != nil || !maps.Equal(got, s.rows[i]) || string(r.key) != got[s.key] || r.line != s.lines[i] {
				t.Fatalf("seed %d: got %q = %s in line %d, want %q in line %d", seed, r.key, r.value, r.line, s.rows[i], s.lines[i])
			}
		}
		done := random.IntN(len(records))
		config.From = before[done]
		if rest, _, err := readAll(strings.NewReader(s.text), config); err != nil || !reflect.DeepEqual(rest, records[done:]) {
			t.Fatalf("seed %d: resumed at %+v: got %v, %v, want %v", seed, config.From, rest, err, records[done:])
		}
	}
}

// FuzzCSV checks that any input ends without a panic, and yields only valid JSON.
func FuzzCSV(f *testing.F) {
	f.Add("sep=;\rTitle\r;ID;n\r;1;\"a\"\"\r\n\"")
	f.Add("id, n\n\"1\" x, 2,\n\xef\xbb")
	f.Fuzz(func(t *testing.T, text string) {
		records, _, _ := readAll(strings.NewReader(text), Config{SkipBad: true, CSV: CSV{PadRows: true}})
		for _, r := range records {
			if len(r.key) == 0 || !json.Valid(r.value) {
				t.Fatalf("got %q = %q", r.key, r.value)
			}
		}
	})
}

func TestCellsAreQuotedAsByEncodingJSON(t *testing.T) {
	for c := range rune(0x2100) { // beyond the separators U+2028 and U+2029
		cell := "a" + string(c)
		var want strings.Builder
		encoder := json.NewEncoder(&want)
		encoder.SetEscapeHTML(false)
		err := encoder.Encode(map[string]string{cell: cell})
		got := string(jsonObject([]field{{cell, cell}})) + "\n"
		if err != nil || got != want.String() {
			t.Errorf("%U: got %q, want %q; %v", c, got, want.String(), err)
		}
	}
}
