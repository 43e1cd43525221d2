package command

import (
	"encoding/binary"
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/base/slot"
)

// An encoded patch is the database (1 B), the key and a body. Numbers are uvarints, and byte strings have their length
// in front:
//
//	body:             kind  number of events  { class  name }  rest
//	replace, update:  type  form  size  expireAt  head  [edits]  { kind of change  name  [value or end of range] }
//	rename:           { from  to }
//	flush:            first slot  last slot

// The forms of a value in an encoded patch.
const (
	patchPlain = iota
	patchLong
	patchEdited
)

// Append appends the encoded patch to dst.
func (p *Patch) Append(dst []byte) []byte {
	return p.appendBody(appendBytes(append(dst, p.DB), p.Key))
}

// Bytes returns the approximate size of the encoded patch.
func (p *Patch) Bytes() int {
	const header, perItem = 32, 8
	n := header + len(p.Key) + len(p.Head) + len(p.Edits)
	for i := range p.Parts {
		n += perItem + len(p.Parts[i].Name) + len(p.Parts[i].Value)
	}
	for _, r := range p.Renames {
		n += perItem + len(r.From) + len(r.To)
	}
	for _, e := range p.Events {
		n += perItem + len(e.Name)
	}
	return n
}

func (p *Patch) appendBody(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, byte(p.Kind)), uint64(len(p.Events)))
	for _, e := range p.Events {
		dst = appendBytes(binary.AppendUvarint(dst, uint64(e.Class)), []byte(e.Name))
	}
	switch p.Kind {
	case PatchReplace, PatchUpdate:
		return p.appendValue(dst)
	case PatchRename:
		for _, r := range p.Renames {
			dst = appendBytes(appendBytes(dst, r.From), r.To)
		}
	case PatchFlush:
		return binary.AppendUvarint(binary.AppendUvarint(dst, uint64(p.Slots.First)), uint64(p.Slots.Last))
	}
	return dst
}

func (p *Patch) appendValue(dst []byte) []byte {
	form := byte(patchPlain)
	if p.Long {
		form = patchLong
	} else if p.HasEdits {
		form = patchEdited
	}
	dst = binary.AppendUvarint(append(dst, byte(p.Type), form), uint64(p.Size))
	dst = appendBytes(binary.AppendUvarint(dst, uint64(p.ExpireAt)), p.Head)
	if form == patchEdited {
		dst = appendBytes(dst, p.Edits)
	}
	for i := range p.Parts {
		c := &p.Parts[i]
		if dst = appendBytes(append(dst, byte(c.Kind)), c.Name); c.Kind != PartDelete {
			dst = appendBytes(dst, c.Value)
		}
	}
	return dst
}

// ParsePatch decodes what [Patch.Append] has appended. The patch aliases data. Errors wrap [ErrMalformed].
func ParsePatch(data []byte) (Patch, error) {
	d := patchDecoder{data: data}
	p := Patch{DB: uint8(d.number(slot.Followed)), Key: d.bytes(katakv.MaxKeyBytes)}
	if d.failed || !p.takeBody(d.data) {
		return Patch{}, malformed("key patch of %d bytes", len(data))
	}
	return p, nil
}

// takeBody decodes the body of a patch whose database and key are set, and reports whether it is valid.
func (p *Patch) takeBody(body []byte) bool {
	d := patchDecoder{data: body}
	p.Kind = PatchKind(d.number(uint64(PatchNotify)))
	for events := d.number(uint64(len(body))); events > 0 && !d.failed; events-- {
		class := keyevent.Classes(d.number(math.MaxUint16))
		p.Events = append(p.Events, PatchEvent{Class: class, Name: string(d.bytes(katakv.MaxKeyBytes))})
	}
	valid := false
	switch p.Kind {
	case PatchDelete, PatchNotify:
		valid = true
	case PatchReplace, PatchUpdate:
		valid = p.takeValue(&d)
	case PatchRename:
		valid = p.takeRenames(&d)
	case PatchFlush:
		p.Slots.First = katakv.Slot(d.number(katakv.SlotCount - 1))
		p.Slots.Last = katakv.Slot(d.number(katakv.SlotCount - 1))
		valid = p.Slots.First <= p.Slots.Last
	}
	return valid && !d.failed && len(d.data) == 0
}

func (p *Patch) takeValue(d *patchDecoder) bool {
	p.Type = Type(d.number(uint64(TypeStream)))
	form := d.number(patchEdited)
	p.Size, p.ExpireAt = int(d.number(math.MaxUint32)), int64(d.number(math.MaxInt64))
	p.Head = d.bytes(katakv.MaxEntryBytes)
	if p.Long, p.HasEdits = form == patchLong, form == patchEdited; p.HasEdits {
		p.Edits = d.bytes(katakv.MaxEntryBytes)
	}
	for len(d.data) > 0 {
		c := PartChange{Kind: PartChangeKind(d.number(uint64(PartDeleteRange))), Name: d.bytes(katakv.MaxEntryBytes)}
		if c.Kind != PartDelete {
			c.Value = d.bytes(katakv.MaxEntryBytes)
		}
		if c.Kind == 0 || len(c.Name) == 0 || p.Long && c.Kind != PartSet ||
			c.Kind == PartDeleteRange && string(c.Name) >= string(c.Value) {
			return false
		}
		p.Parts = append(p.Parts, c)
	}
	switch {
	case p.Long:
		return p.Type == TypeString && len(p.Head) == 0 && p.Size > 0 && p.Size <= katakv.MaxValueBytes
	case p.Type == TypeString:
		return p.Kind == PatchReplace && p.Size == len(p.Head) && len(p.Parts) == 0
	}
	return p.Type != TypeNone
}

// takeRenames accepts only renames in which no key is the source or the target twice: two records would then share
// their parts.
func (p *Patch) takeRenames(d *patchDecoder) bool {
	sources, targets := make(map[string]bool), make(map[string]bool)
	for len(d.data) > 0 {
		r := Rename{From: d.bytes(katakv.MaxKeyBytes), To: d.bytes(katakv.MaxKeyBytes)}
		if sources[string(r.From)] || targets[string(r.To)] ||
			slot.In(p.DB, r.From) != p.Slot() || slot.In(p.DB, r.To) != p.Slot() {
			return false
		}
		sources[string(r.From)], targets[string(r.To)] = true, true
		p.Renames = append(p.Renames, r)
	}
	return len(p.Renames) > 0
}

// patchDecoder takes values from the front of data. After the first invalid one, failed is set and data is empty.
type patchDecoder struct {
	data   []byte
	failed bool
}

func (d *patchDecoder) number(limit uint64) uint64 {
	n, rest, ok := takeUvarint(d.data)
	if !ok || n > limit {
		d.data, d.failed = nil, true
		return 0
	}
	d.data = rest
	return n
}

func (d *patchDecoder) bytes(limit int) []byte {
	b, rest, ok := takeBytes(d.data, limit)
	d.data, d.failed = rest, d.failed || !ok
	return b
}
