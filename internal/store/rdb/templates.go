package rdb

// From 8.10 on, Redis can write the names of fields that many hashes share only once, in a template before all keys.
// The hashes then have the template's number, and their values in the order of its names:
//
//	record 242   number  names { name }
//	form 30      a string with a listpack: number { value }
//	form 32      number { value }
//
// A DUMP payload includes its template, and the number in it means nothing:
//
//	form 29      template  a string with a listpack: number { value }
//	form 31      template  { value }
//	template     0 and a string with a listpack: { name }, or 1 names { name }
const (
	formInlineTemplateListpack = 29
	formTemplateListpack       = 30
	formInlineTemplateValues   = 31
	formTemplateValues         = 32

	inlineNamesPacked = 0
	inlineNamesPlain  = 1

	// maxTemplateBytes bounds the names in memory. Redis holds them there, too, and a hash with so many would be large.
	maxTemplateBytes = 64 << 20
)

// template reads a hash template from an RDB file, and keeps it by its number. A template is a list of field names that
// Redis 8.10 stores once for many hashes, which then have only its number and their values. All templates stay in
// memory, so their total size is limited.
func (d *decoder) template() {
	number := d.integer()
	var names [][]byte
	for range d.count() {
		name := d.text()
		d.templateBytes += len(name)
		if d.failed = d.failed || d.tooLong || d.templateBytes > maxTemplateBytes; d.failed {
			return
		}
		names = append(names, append([]byte(nil), name...)) // a copy, so that the file's block can be freed
	}
	if d.templates == nil {
		d.templates = make(map[uint64][][]byte)
	}
	d.templates[number] = names
}

// templatedListpack reads a hash whose field names are in a template (a shared list) earlier in the RDB file. Its
// listpack has the template's number and then the values. It returns fields and values in turn.
func templatedListpack(d *decoder) [][]byte {
	values := packed((*packedDecoder).listpack)(d)
	if d.failed || d.tooLong || len(values) == 0 {
		return nil
	}
	number, ok := parseInt(values[0])
	d.failed = d.failed || !ok
	return d.pairFields(d.templates[uint64(number)], values[1:])
}

// inlineTemplateListpack reads a hash of Redis 8.10 that is stored as its field names (the template) and a listpack of
// values, as in a DUMP payload. It returns fields and values in turn. The listpack begins with a template number, which
// means nothing here.
func inlineTemplateListpack(d *decoder) [][]byte {
	names := d.inlineTemplate()
	values := packed((*packedDecoder).listpack)(d)
	if d.failed || d.tooLong || len(values) == 0 {
		return nil
	}
	return d.pairFields(names, values[1:])
}

func inlineTemplateValues(d *decoder) [][]byte { return d.fieldValues(d.inlineTemplate()) }

// inlineTemplate reads the field names that precede the values of a template hash (Redis 8.10) in a DUMP payload. A tag
// says whether they are one listpack or separate strings.
func (d *decoder) inlineTemplate() [][]byte {
	switch d.integer() {
	case inlineNamesPacked:
		return packed((*packedDecoder).listpack)(d)
	case inlineNamesPlain:
		return texts(1)(d)
	}
	d.failed = true
	return nil
}

// pairFields interleaves the field names of a hash template with one hash's values. It fails the decoder if their
// numbers differ, as they do for an unknown template.
func (d *decoder) pairFields(names, values [][]byte) [][]byte {
	if len(values) != len(names) {
		d.failed = true
		return nil
	}
	elements := make([][]byte, 0, 2*len(names))
	for i := range names {
		elements = append(elements, names[i], values[i])
	}
	return elements
}

func templatedValues(d *decoder) [][]byte {
	names, known := d.templates[d.integer()]
	d.failed = d.failed || !known
	return d.fieldValues(names)
}

// fieldValues reads a hash's value for each field name of its template, and returns fields and values in turn.
func (d *decoder) fieldValues(names [][]byte) (elements [][]byte) {
	for _, name := range names {
		if d.failed {
			break
		}
		elements = append(elements, name, d.text())
	}
	return elements
}
