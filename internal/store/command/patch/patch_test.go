package patch_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	_ "github.com/katakv/katakv/internal/store/command/catalog"
	"github.com/katakv/katakv/internal/store/command/patch"
)

func TestInvalidPatchesAreRejected(t *testing.T) {
	a, b, c := []byte("{k}a"), []byte("{k}b"), []byte("{k}c")
	for name, p := range map[string]patch.Patch{
		"no kind":              {Key: a},
		"no type":              {Kind: patch.KindReplace, Key: a},
		"wrong length":         {Kind: patch.KindReplace, Key: a, Type: command.TypeString, Size: 1},
		"long hash":            {Kind: patch.KindReplace, Key: a, Type: command.TypeHash, Long: true, Size: 1},
		"unnamed subkey":       {Kind: patch.KindUpdate, Key: a, Type: command.TypeSet, Subkeys: []patch.SubkeyChange{{Kind: patch.SubkeySet}}},
		"backward range":       {Kind: patch.KindUpdate, Key: a, Type: command.TypeSet, Subkeys: []patch.SubkeyChange{{Kind: patch.SubkeyDeleteRange, Name: b, Value: a}}},
		"one source twice":     {Kind: patch.KindRename, Key: b, Renames: []patch.Rename{{From: a, To: b}, {From: a, To: c}}},
		"rename between slots": {Kind: patch.KindRename, Key: b, Renames: []patch.Rename{{From: []byte("x"), To: b}}},
		"backward slots":       {Kind: patch.KindFlush, Slots: slot.Range{First: 2, Last: 1}},
	} {
		if _, err := patch.Parse(p.Append(nil)); !errors.Is(err, command.ErrMalformed) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func FuzzParsePatch(f *testing.F) {
	a, b := []byte("{k}a"), []byte("{k}b")
	for _, p := range []patch.Patch{
		{Kind: patch.KindDelete, DB: 3, Key: a, Events: []patch.Event{{Class: keyevent.Generic, Name: "del"}}},
		{Kind: patch.KindReplace, Key: a, Type: command.TypeString, Size: 4, Head: b, ExpireAt: 1 << 41},
		{Kind: patch.KindUpdate, Key: a, Type: command.TypeStream, Size: 9, Head: b, Subkeys: []patch.SubkeyChange{
			{Kind: patch.SubkeySet, Name: a, Value: b},
			{Kind: patch.SubkeyDelete, Name: b},
			{Kind: patch.SubkeyDeleteRange, Name: a, Value: b},
		}},
		{Kind: patch.KindRename, Key: b, Renames: []patch.Rename{{From: a, To: b}, {From: b, To: a}}},
		{Kind: patch.KindFlush, Slots: slot.All},
	} {
		f.Add(p.Append(nil))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		p, err := patch.Parse(data)
		if err != nil {
			return
		}
		encoded := p.Append(nil)
		if again, err := patch.Parse(encoded); err != nil || !bytes.Equal(again.Append(nil), encoded) {
			t.Errorf("%x does not survive a round trip: %v", encoded, err)
		}
		if op := p.Operation(); op.Slot() != p.Slot() {
			t.Errorf("the operation is for slot %d, the patch for %d", op.Slot(), p.Slot())
		}
	})
}
