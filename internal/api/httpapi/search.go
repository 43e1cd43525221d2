package httpapi

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server/ft"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search/query"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/search/vector"
)

const (
	searchPath = "/v1/search"

	// maxSearchBytes bounds the body of a search like a query. The longest vector takes under 1 MiB of JSON.
	maxSearchBytes = query.MaxBytes
	// searchExpansion estimates the memory for each byte of a body: short numbers and names grow when they are decoded.
	searchExpansion = 16
)

var errLargeSearch = katakv.Errorf(katakv.CodeTooLarge,
	"the search exceeds %d MiB of JSON: simplify or split it", maxSearchBytes>>20)

// search answers POST /v1/search: it translates the JSON body into FT.SEARCH, and writes the results as JSON.
func (x *exchange) search() *Problem {
	if problem := x.onlyParameters(); problem != nil {
		return problem
	}
	held := x.api.newShare()
	defer held.release()
	data, problem := x.readBody(maxSearchBytes, &held)
	switch {
	case problem != nil && problem.Status == http.StatusRequestEntityTooLarge:
		return problemOf(errLargeSearch)
	case problem != nil:
		return problem
	case !held.holdInput(x.r.Context(), searchExpansion*len(data)):
		return problemOf(errNoMemory)
	}
	body, err := parseSearch(data)
	if err != nil {
		return problemOf(err)
	}
	var out hitWriter
	call := &ft.Call{Args: appendWords(nil, "ft.search", string(*body.Index), body.Query)}
	// The arguments are completed once the index is known, because the encoding of a vector depends on its field.
	call.OnIndex = func(ix *schema.Index) error {
		params, distances, err := body.bind(ix)
		call.Args, out.index, out.distances = body.args(params), ix, distances
		return err
	}
	reply, problem := x.executeOnIndexes(call, &held)
	if problem != nil {
		return problem
	}
	out.Writer = bufio.NewWriterSize(connectionWriter{x}, lineBufferBytes)
	out.results(reply)
	_ = out.Flush() // an error means that the client has gone
	return nil
}

// hitWriter writes the reply of FT.SEARCH as JSON, without copying values. Errors stay in the Writer.
type hitWriter struct {
	*bufio.Writer
	index     *schema.Index
	distances []string
}

func (w hitWriter) text(s string) { _, _ = w.WriteString(s) }

// results writes the reply to FT.SEARCH as a JSON object: the total number of matches, and one line for each result.
func (w hitWriter) results(reply *command.Reply) {
	w.text(`{"total":` + strconv.FormatInt(member(reply, "total_results").Int, 10) + `,"results":[`)
	for i, hit := range member(reply, "results").Array {
		if i > 0 {
			w.text(",")
		}
		w.text("\n{")
		writeField(w.Writer, "key", member(&hit, "id").Bulk)
		if s := member(&hit, "score"); s.Kind != command.ReplyNil {
			w.text(`,"score":` + score(s.Bulk))
		}
		w.content(member(&hit, "extra_attributes").Array)
		w.text("}")
	}
	w.text("\n]}\n")
}

// content writes the returned fields of one search result, given as alternating names and values. It groups them into
// the JSON members "document", "distances" (of vector queries), "fields" and "binaryFields". The last is for names that
// are not UTF-8, and so cannot be JSON keys.
func (w hitWriter) content(pairs []command.Reply) {
	var distances, fields, binaryFields [][]command.Reply
	for pair := range slices.Chunk(pairs, 2) {
		switch name, value := pair[0].Bulk, pair[1].Bulk; {
		case !utf8.Valid(name):
			binaryFields = append(binaryFields, pair)
		case slices.Contains(w.distances, string(name)):
			distances = append(distances, pair)
		case w.isDocument(string(name)):
			w.text(`,"document":`)
			_, _ = w.Write(value[1 : len(value)-1]) // without the brackets of the array of matches, which has one
		default:
			fields = append(fields, pair)
		}
	}
	w.list(`,"distances":{`, distances, "}", func(name, value []byte) {
		writeBytes(w.Writer, name)
		w.text(":" + score(value))
	})
	w.list(`,"fields":{`, fields, "}", func(name, value []byte) {
		writeBytes(w.Writer, name)
		w.text(":")
		w.value(string(name), value)
	})
	w.list(`,"binaryFields":[`, binaryFields, "]", func(name, value []byte) {
		w.text("{")
		writeField(w.Writer, "field", name)
		w.text(",")
		writeField(w.Writer, "value", value)
		w.text("}")
	})
}

// list writes name-value pairs as a JSON object or array, between the texts before and after. It writes nothing if
// there are no pairs.
func (w hitWriter) list(before string, pairs [][]command.Reply, after string, write func(name, value []byte)) {
	for _, pair := range pairs {
		w.text(before)
		write(pair[0].Bulk, pair[1].Bulk)
		before = ","
	}
	if len(pairs) > 0 {
		w.text(after)
	}
}

// pathOf returns the hash field or JSON path that a returned name stands for.
func (w hitWriter) pathOf(name string) string {
	if number, ok := w.index.Field(name); ok {
		return w.index.Fields[number].Path
	}
	return name
}

func (w hitWriter) isDocument(name string) bool {
	return w.index.On == schema.JSON && name == "$" && w.pathOf(name) == "$"
}

// value writes one field of a search result as JSON. A value of a JSON document is JSON already. A hash field becomes
// an array of numbers if it is indexed as a vector, and otherwise a string.
func (w hitWriter) value(name string, value []byte) {
	if w.index.On == schema.JSON {
		_, _ = w.Write(value) // an array of matches
	} else if numbers := w.vector(w.pathOf(name), value); numbers != nil {
		_, _ = w.Write(numbers)
	} else {
		writeBytes(w.Writer, value)
	}
}

// vector converts the binary value of a hash field into a JSON array of numbers, for a search result. It returns nil
// unless the field is indexed as a vector of this size, and all its components are finite.
func (w hitWriter) vector(path string, blob []byte) []byte {
	for i := range w.index.Fields {
		f := &w.index.Fields[i]
		if f.Type != schema.Vector || f.Path != path || len(blob) != f.Vector.DeclaredBytes() {
			continue
		}
		// Types narrower than float32 are widened first.
		if f.Vector.Narrow != 0 {
			blob = f.Vector.AppendWidened(nil, blob)
		}
		var numbers any = make([]float32, f.Vector.Dim)
		if f.Vector.Type == vector.Float64 {
			numbers = make([]float64, f.Vector.Dim)
		}
		_, _ = binary.Decode(blob, binary.LittleEndian, numbers) // the length fits
		text, _ := json.Marshal(numbers)                         // nil after NaN or infinity
		return text
	}
	return nil
}
