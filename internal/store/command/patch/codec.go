package patch

import (
	"encoding/binary"
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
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
	return p.appendBody(command.AppendBytes(append(dst, p.DB), p.Key))
}

// Bytes estimates the size of the encoded patch without encoding it. header and perItem allow for the numbers and
// length prefixes.
func (p *Patch) Bytes() int {
	const header, perItem = 32, 8
	n := header + len(p.Key) + len(p.Head) + len(p.Edits)
	for i := range p.Subkeys {
		n += perItem + len(p.Subkeys[i].Name) + len(p.Subkeys[i].Value)
	}
	for _, r := range p.Renames {
		n += perItem + len(r.From) + len(r.To)
	}
	for _, e := range p.Events {
		n += perItem + len(e.Name)
	}
	return n
}

// appendBody encodes a key patch without its database and key, which an operation carries separately: the kind, the
// keyspace events, and the fields of that kind.
func (p *Patch) appendBody(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, byte(p.Kind)), uint64(len(p.Events)))
	for _, e := range p.Events {
		dst = command.AppendBytes(binary.AppendUvarint(dst, uint64(e.Class)), []byte(e.Name))
	}
	switch p.Kind {
	case KindReplace, KindUpdate:
		return p.appendValue(dst)
	case KindRename:
		for _, r := range p.Renames {
			dst = command.AppendBytes(command.AppendBytes(dst, r.From), r.To)
		}
	case KindFlush:
		return binary.AppendUvarint(binary.AppendUvarint(dst, uint64(p.Slots.First)), uint64(p.Slots.Last))
	}
	return dst
}

// appendValue encodes the new record of a key patch that replaces or updates a value, and then its subkey changes. The
// form byte marks a long string, which is stored in chunks, or a list or stream with edits for CDC. The subkey changes
// have no count: they extend to the end of the patch.
func (p *Patch) appendValue(dst []byte) []byte {
	form := byte(patchPlain)
	if p.Long {
		form = patchLong
	} else if p.HasEdits {
		form = patchEdited
	}
	dst = binary.AppendUvarint(append(dst, byte(p.Type), form), uint64(p.Size))
	dst = command.AppendBytes(binary.AppendUvarint(dst, uint64(p.ExpireAt)), p.Head)
	if form == patchEdited {
		dst = command.AppendBytes(dst, p.Edits)
	}
	for i := range p.Subkeys {
		c := &p.Subkeys[i]
		if dst = command.AppendBytes(append(dst, byte(c.Kind)), c.Name); c.Kind != SubkeyDelete {
			dst = command.AppendBytes(dst, c.Value)
		}
	}
	return dst
}

// Parse decodes what [Patch.Append] has appended. The patch aliases data. Errors wrap [command.ErrMalformed].
func Parse(data []byte) (Patch, error) {
	d := codec.Decoder{Data: data}
	p := Patch{DB: uint8(d.Uvarint(slot.Indexes)), Key: d.BytesUpTo(katakv.MaxKeyBytes)}
	if d.Failed || !p.takeBody(d.Data) {
		return Patch{}, command.Malformed("key patch of %d bytes", len(data))
	}
	return p, nil
}

// takeBody decodes the body of a key patch (kind, keyspace events and the fields of that kind) into p, whose database
// and key are set. It reports whether the body is valid and has no trailing bytes.
func (p *Patch) takeBody(body []byte) bool {
	d := codec.Decoder{Data: body}
	p.Kind = Kind(d.Uvarint(uint64(KindNotify)))
	for events := d.Uvarint(uint64(len(body))); events > 0 && !d.Failed; events-- {
		class := keyevent.Classes(d.Uvarint(math.MaxUint16))
		p.Events = append(p.Events, Event{Class: class, Name: string(d.BytesUpTo(katakv.MaxKeyBytes))})
	}
	valid := false
	switch p.Kind {
	case KindDelete, KindNotify:
		valid = true
	case KindReplace, KindUpdate:
		valid = p.takeValue(&d)
	case KindRename:
		valid = p.takeRenames(&d)
	case KindFlush:
		p.Slots.First = katakv.Slot(d.Uvarint(katakv.SlotCount - 1))
		p.Slots.Last = katakv.Slot(d.Uvarint(katakv.SlotCount - 1))
		valid = p.Slots.First <= p.Slots.Last
	}
	return valid && !d.Failed && len(d.Data) == 0
}

// takeValue decodes the record and the subkey changes of a key patch that replaces or updates a value, and reports
// whether they are consistent. A long string only sets subkeys, its chunks and pages. A short string is all
// head, so it can only be replaced. A range deletion must not be empty.
func (p *Patch) takeValue(d *codec.Decoder) bool {
	p.Type = command.DecodeType(d)
	form := d.Uvarint(patchEdited)
	p.Size, p.ExpireAt = int(d.Uvarint(math.MaxUint32)), int64(d.Uvarint(math.MaxInt64))
	p.Head = d.BytesUpTo(katakv.MaxEntryBytes)
	if p.Long, p.HasEdits = form == patchLong, form == patchEdited; p.HasEdits {
		p.Edits = d.BytesUpTo(katakv.MaxEntryBytes)
	}
	for len(d.Data) > 0 {
		kind := SubkeyChangeKind(d.Uvarint(uint64(SubkeyDeleteRange)))
		c := SubkeyChange{Kind: kind, Name: d.BytesUpTo(katakv.MaxEntryBytes)}
		if c.Kind != SubkeyDelete {
			c.Value = d.BytesUpTo(katakv.MaxEntryBytes)
		}
		if c.Kind == 0 || len(c.Name) == 0 || p.Long && c.Kind != SubkeySet ||
			c.Kind == SubkeyDeleteRange && string(c.Name) >= string(c.Value) {
			return false
		}
		p.Subkeys = append(p.Subkeys, c)
	}
	switch {
	case p.Long:
		return p.Type == command.TypeString && p.Size > 0 && p.Size <= katakv.MaxValueBytes
	case p.Type == command.TypeString:
		return p.Kind == KindReplace && p.Size == len(p.Head) && len(p.Subkeys) == 0
	}
	return p.Type != command.TypeNone
}

// takeRenames decodes the simultaneous renames of a key patch, and reports whether they are valid. All keys must be in
// the patch's slot. No key may be a source twice or a target twice: two records would then share their subkeys.
func (p *Patch) takeRenames(d *codec.Decoder) bool {
	sources, targets := make(map[string]bool), make(map[string]bool)
	for len(d.Data) > 0 {
		r := Rename{From: d.BytesUpTo(katakv.MaxKeyBytes), To: d.BytesUpTo(katakv.MaxKeyBytes)}
		if sources[string(r.From)] || targets[string(r.To)] ||
			slot.In(p.DB, r.From) != p.Slot() || slot.In(p.DB, r.To) != p.Slot() {
			return false
		}
		sources[string(r.From)], targets[string(r.To)] = true, true
		p.Renames = append(p.Renames, r)
	}
	return len(p.Renames) > 0
}
