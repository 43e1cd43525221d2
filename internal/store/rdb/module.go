package rdb

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/katakv/katakv"
)

// A Redis module stores a sequence of values, each after a tag that gives its kind.
const (
	moduleEnd = iota
	moduleSigned
	moduleUnsigned
	moduleFloat
	moduleDouble
	moduleText
)

// skipModuleValue reads past the data of a Redis module, through its end mark. Each value in it has a type tag, so this
// needs no knowledge of the module.
func (d *decoder) skipModuleValue() {
	for !d.failed {
		kind := d.integer()
		if kind == moduleEnd {
			return
		}
		d.skipModuleField(kind)
	}
}

// skipModuleField reads past one value in the data of a Redis module. The caller has read its type tag, kind.
func (d *decoder) skipModuleField(kind uint64) {
	switch kind {
	case moduleEnd:
	case moduleSigned, moduleUnsigned:
		d.integer()
	case moduleFloat:
		d.take(4)
	case moduleDouble:
		d.take(8)
	case moduleText:
		// A limit of 0 skips the string without keeping it. That sets tooLong, which is no error here.
		d.textUpTo(0)
		d.tooLong = false
	default:
		d.failed = true
	}
}

// moduleLetters are those of the names of modules' types, of six bits each.
const moduleLetters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"

// moduleID reads the 64-bit id of a Redis module's data type. It returns the type's name, which is nine letters of six
// bits each, and the encoding version, which is the low ten bits.
func (d *decoder) moduleID() (string, int) {
	id := d.integer()
	name := make([]byte, 9)
	for i := range name {
		name[i] = moduleLetters[id>>(64-6*(i+1))&0x3f]
	}
	return string(name), int(id & (1<<10 - 1))
}

// Module encodes the whole value of a Redis module's data type, which consists of the strings texts. name has nine
// letters, which form the type's 64-bit id together with version, at six bits each.
func (e *Encoder) Module(name string, version int, texts ...[]byte) *Encoder {
	e.beginModule(name, version)
	for _, text := range texts {
		e.length(moduleText)
		e.Text(text)
	}
	e.length(moduleEnd)
	return e
}

func (e *Encoder) beginModule(name string, version int) {
	id := uint64(version)
	for i := range 9 {
		id |= uint64(strings.IndexByte(moduleLetters, name[i])) << (64 - 6*(i+1))
	}
	e.begin(formModule)
	e.length(id)
}

// ParseModule is [ParseUpTo] that also accepts the value of any module, if that consists of strings.
func ParseModule(payload []byte, maxBytes, maxElements int) (Value, *katakv.Error) {
	return parse(payload, decoder{
		maxBytes: maxBytes, maxUnpacked: katakv.MaxValueBytes, maxElements: maxElements, modules: true,
	})
}

// moduleValue reads a value of a Redis module's data type. JSON documents and Bloom filters are always decoded. Other
// types are decoded only if d.modules is set, and must consist of strings. Without d.modules they are skipped and
// return an error, so that the reader of a file can continue with the next key.
func (d *decoder) moduleValue() (Value, *katakv.Error) {
	v := Value{Type: ModuleType}
	switch v.Module, v.ModuleVersion = d.moduleID(); {
	case v.Module == DocumentModule:
		return d.document(v.ModuleVersion)
	case v.Module == FilterModule:
		return d.filter(v.ModuleVersion)
	case !d.modules:
		d.skipModuleValue()
		return v, d.unsupported(fmt.Sprintf("value of a module: %s %d", v.Module, v.ModuleVersion))
	}
	for kind := d.integer(); kind != moduleEnd && !d.failed && !d.tooLong; kind = d.integer() {
		v.Elements = append(v.Elements, d.text())
		d.failed = d.failed || kind != moduleText || d.maxElements > 0 && len(v.Elements) > d.maxElements
	}
	return v, nil
}

// libraryName returns the name in the first line of a function library, such as "#!lua name=mylib", for use in a
// message: quoted, cut to 100 characters and after a space. It returns "" if there is no name.
func libraryName(code []byte) string {
	line, _, _ := bytes.Cut(code, []byte("\n"))
	_, name, found := bytes.Cut(line, []byte("name="))
	if !found {
		return ""
	}
	name, _, _ = bytes.Cut(name, []byte(" "))
	return fmt.Sprintf(" %.100q", name)
}
