package resp

// Strings writes each text as a bulk string, without a header.
func (w *Writer) Strings(texts ...string) {
	for _, text := range texts {
		w.BulkString(text)
	}
}

// StringArray writes an array of bulk strings.
func (w *Writer) StringArray(texts ...string) {
	w.ArrayHeader(len(texts))
	w.Strings(texts...)
}

// StringSet writes a set of bulk strings.
func (w *Writer) StringSet(texts ...string) {
	w.SetHeader(len(texts))
	w.Strings(texts...)
}

// IntField writes a pair of a map whose value is an integer.
func (w *Writer) IntField(name string, n int64) {
	w.BulkString(name)
	w.Int(n)
}
