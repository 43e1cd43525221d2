package rdb

// indexInfo is the name of a file property with one search index of KataKV. Redis ignores it. Its value is:
//
//	database  name  arguments { string }  aliases { string }
const indexInfo = "katakv-index"

// AddIndex writes the definition of a search index, which only KataKV reads.
func (w *Writer) AddIndex(database int, ix *SearchIndex) {
	value := appendText(appendLength(nil, uint64(database)), []byte(ix.Name))
	for _, texts := range [][]string{ix.Args, ix.Aliases} {
		value = appendLength(value, uint64(len(texts)))
		for _, text := range texts {
			value = appendText(value, []byte(text))
		}
	}
	w.AddInfo(indexInfo, value)
}

// ownIndex reads the value of an indexInfo into record.
func (d *decoder) ownIndex(record *Record) {
	value := &decoder{data: d.textUpTo(maxSearchBytes), maxBytes: maxSearchBytes}
	record.Database = int(uint8(value.integer()))
	ix := SearchIndex{Name: string(value.text())}
	for _, texts := range []*[]string{&ix.Args, &ix.Aliases} {
		for left := value.integer(); left > 0 && !value.failed; left-- {
			*texts = append(*texts, string(value.text()))
		}
	}
	d.failed = d.failed || d.tooLong || value.failed || value.tooLong
	record.Indexes, record.Skipped = []SearchIndex{ix}, "a search index"
}
