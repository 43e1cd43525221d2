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

// template takes a template.
func (d *decoder) template() {
	number := d.integer()
	var names [][]byte
	for range d.count() {
		name := d.text()
		d.templateBytes += len(name)
		if d.failed = d.failed || d.tooLong || d.templateBytes > maxTemplateBytes; d.failed {
			return
		}
		names = append(names, append([]byte(nil), name...)) // the file's memory need not stay
	}
	if d.templates == nil {
		d.templates = make(map[uint64][][]byte)
	}
	d.templates[number] = names
}

func templatedListpack(d *decoder) [][]byte {
	values := packed((*packedDecoder).listpack)(d)
	if d.failed || d.tooLong || len(values) == 0 {
		return nil
	}
	number, ok := parseInt(values[0])
	d.failed = d.failed || !ok
	return d.pairFields(d.templates[uint64(number)], values[1:])
}

// HoldsTemplateHash reports whether a DUMP payload is a hash that includes its template.
func HoldsTemplateHash(payload []byte) bool {
	return len(payload) > 0 && (payload[0] == formInlineTemplateListpack || payload[0] == formInlineTemplateValues)
}

func inlineTemplateListpack(d *decoder) [][]byte {
	names := d.inlineTemplate()
	values := packed((*packedDecoder).listpack)(d)
	if d.failed || d.tooLong || len(values) == 0 {
		return nil
	}
	return d.pairFields(names, values[1:])
}

func inlineTemplateValues(d *decoder) [][]byte { return d.fieldValues(d.inlineTemplate()) }

// inlineTemplate reads the field names of a DUMP payload.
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

// pairFields interleaves field names and their values.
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

// fieldValues reads one value for each name, and interleaves them.
func (d *decoder) fieldValues(names [][]byte) (elements [][]byte) {
	for _, name := range names {
		if d.failed {
			break
		}
		elements = append(elements, name, d.text())
	}
	return elements
}
