package rdb

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/katakv/katakv"
)

// What modules store is a sequence of values, each after a number that says of which kind it is.
const (
	moduleEnd = iota
	moduleSigned
	moduleUnsigned
	moduleFloat
	moduleDouble
	moduleText
)

// skipModuleValue takes all values up to the end mark.
func (d *decoder) skipModuleValue() {
	for !d.failed {
		kind := d.integer()
		if kind == moduleEnd {
			return
		}
		d.skipModuleField(kind)
	}
}

// skipModuleField takes one value whose kind was taken.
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
		d.textUpTo(0)
		d.tooLong = false
	default:
		d.failed = true
	}
}

// moduleLetters are those of the names of modules' types, of six bits each.
const moduleLetters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"

// moduleID takes the name of a module's type, nine letters, and the version of its format, ten bits.
func (d *decoder) moduleID() (string, int) {
	id := d.integer()
	name := make([]byte, 9)
	for i := range name {
		name[i] = moduleLetters[id>>(64-6*(i+1))&0x3f]
	}
	return string(name), int(id & (1<<10 - 1))
}

// NewModule returns the complete Encoder of a module's value that consists of strings. name has nine letters.
func NewModule(name string, version int, texts ...[]byte) *Encoder {
	id := uint64(version)
	for i := range 9 {
		id |= uint64(strings.IndexByte(moduleLetters, name[i])) << (64 - 6*(i+1))
	}
	data := appendLength([]byte{formModule}, id)
	for _, text := range texts {
		data = appendText(append(data, moduleText), text)
	}
	return &Encoder{data: append(data, moduleEnd)}
}

// ParseModule is [ParseUpTo] that also accepts the value of any module, if that consists of strings.
func ParseModule(payload []byte, maxBytes, maxElements int) (Value, *katakv.Error) {
	return parse(payload, decoder{
		maxBytes: maxBytes, maxUnpacked: katakv.MaxValueBytes, maxElements: maxElements, modules: true,
	})
}

// moduleValue takes the value of a module. If that is unsupported, it is skipped.
func (d *decoder) moduleValue() (Value, *katakv.Error) {
	v := Value{Type: ModuleType}
	switch v.Module, v.ModuleVersion = d.moduleID(); {
	case v.Module == DocumentModule:
		return d.document(v.ModuleVersion)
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

// libraryName returns the name in the first line of a library of functions, such as "#!lua name=mylib".
func libraryName(code []byte) string {
	line, _, _ := bytes.Cut(code, []byte("\n"))
	_, name, found := bytes.Cut(line, []byte("name="))
	if !found {
		return ""
	}
	name, _, _ = bytes.Cut(name, []byte(" "))
	return fmt.Sprintf(" %.100q", name)
}
