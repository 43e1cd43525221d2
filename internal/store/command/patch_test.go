package command_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
)

func TestInvalidPatchesAreRejected(t *testing.T) {
	a, b, c := []byte("{k}a"), []byte("{k}b"), []byte("{k}c")
	for name, p := range map[string]command.Patch{
		"no kind":              {Key: a},
		"no type":              {Kind: command.PatchReplace, Key: a},
		"wrong length":         {Kind: command.PatchReplace, Key: a, Type: command.TypeString, Size: 1},
		"long hash":            {Kind: command.PatchReplace, Key: a, Type: command.TypeHash, Long: true, Size: 1},
		"part without a name":  {Kind: command.PatchUpdate, Key: a, Type: command.TypeSet, Parts: []command.PartChange{{Kind: command.PartSet}}},
		"backward range":       {Kind: command.PatchUpdate, Key: a, Type: command.TypeSet, Parts: []command.PartChange{{Kind: command.PartDeleteRange, Name: b, Value: a}}},
		"one source twice":     {Kind: command.PatchRename, Key: b, Renames: []command.Rename{{From: a, To: b}, {From: a, To: c}}},
		"rename between slots": {Kind: command.PatchRename, Key: b, Renames: []command.Rename{{From: []byte("x"), To: b}}},
		"backward slots":       {Kind: command.PatchFlush, Slots: slot.Range{First: 2, Last: 1}},
	} {
		if _, err := command.ParsePatch(p.Append(nil)); !errors.Is(err, command.ErrMalformed) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func FuzzParsePatch(f *testing.F) {
	a, b := []byte("{k}a"), []byte("{k}b")
	for _, p := range []command.Patch{
		{Kind: command.PatchDelete, DB: 3, Key: a, Events: []command.PatchEvent{{Class: keyevent.Generic, Name: "del"}}},
		{Kind: command.PatchReplace, Key: a, Type: command.TypeString, Size: 4, Head: b, ExpireAt: 1 << 41},
		{Kind: command.PatchUpdate, Key: a, Type: command.TypeStream, Size: 9, Head: b, Parts: []command.PartChange{
			{Kind: command.PartSet, Name: a, Value: b},
			{Kind: command.PartDelete, Name: b},
			{Kind: command.PartDeleteRange, Name: a, Value: b},
		}},
		{Kind: command.PatchRename, Key: b, Renames: []command.Rename{{From: a, To: b}, {From: b, To: a}}},
		{Kind: command.PatchFlush, Slots: slot.All},
	} {
		f.Add(p.Append(nil))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		p, err := command.ParsePatch(data)
		if err != nil {
			return
		}
		encoded := p.Append(nil)
		if again, err := command.ParsePatch(encoded); err != nil || !bytes.Equal(again.Append(nil), encoded) {
			t.Errorf("%x does not survive a round trip: %v", encoded, err)
		}
		if op := p.Operation(); op.Slot() != p.Slot() {
			t.Errorf("the operation is for slot %d, the patch for %d", op.Slot(), p.Slot())
		}
	})
}
