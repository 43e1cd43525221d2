package document

import (
	"encoding/binary"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/datatype/json/value"
)

// Work is counted in units of about one byte scanned or allocated, so one limit bounds both time and memory.
const (
	// maxWork allows a command to visit about two million values, which takes about a second.
	maxWork = 384 << 20
	// subkeyWork is how much work is charged to the store as the read of one subkey. The store's count limits whole
	// transactions and scripts, and moves long reads off the core.
	subkeyWork = 512

	nodeWork, entryWork, pageWork = 80, 16, 192
)

var (
	errTooMuchWork = katakv.Errorf(katakv.CodeTooLarge, "the command visits or copies too many JSON values: "+
		"nothing was changed; use a more specific path, or several commands")
	errTooDeep = katakv.Errorf(katakv.CodeInvalid,
		"recursion limit exceeded: a document can nest at most %d arrays and objects", value.MaxDepth)
	// errUnreadable does not reach clients: the store refuses the command with the cause.
	errUnreadable = katakv.Errorf(katakv.CodeDamagedValue, "the JSON document cannot be read")
)

// Document is the value of one key during one command.
type Document struct {
	store collection.Store // nil after OfText
	root  Node
	err   *katakv.Error
	work  int

	// paged is set while the root refers to stored pages. lastID is the highest page ID that was ever used, and
	// pagedBytes is how much of the text is in pages.
	paged      bool
	lastID     pageID
	pagedBytes int

	changed bool
	// clears is set if Commit must delete all old subkeys.
	clears bool
	// dropped has the references in values that were replaced or removed.
	dropped []reference
	// head and staged are what Commit writes. A nil value in staged deletes its subkey.
	head   []byte
	staged map[subkeyName][]byte
}

// Open returns the JSON document in a store, which is empty if the key is absent. It reads only the head. That is the
// whole text of a small document. For a large one it is the mark pagedHead, the last page ID, and a text with
// references to pages, which are read on demand.
func Open(store collection.Store) *Document {
	d := &Document{store: store}
	head := collection.HeadOf(store)
	d.root = Node{doc: d, text: head}
	if len(head) > 0 && head[0] == pagedHead {
		id, n := binary.Uvarint(head[1:])
		if n <= 0 || 1+n == len(head) {
			d.damaged("corrupt head: truncated")
			return d
		}
		d.paged, d.lastID, d.root.text = true, pageID(id), head[1+n:]
		// The store's size is the length of the whole text, so whatever the head does not hold is in pages.
		d.pagedBytes = store.Size() - textBytes(d.root.text)
	}
	return d
}

// OfText returns a read-only document for a canonical text that is in no store.
func OfText(text []byte) *Document {
	d := &Document{}
	d.root = Node{doc: d, text: text}
	return d
}

// Text returns the canonical text of a stored document. It reports failures to the store.
func Text(store collection.Store) []byte {
	d := Open(store)
	text := d.root.Text()
	if d.err != nil || len(text) != store.Size() {
		store.Damaged("corrupt document: incomplete text")
	}
	return text
}

// Inline returns the text of a document that has no subkeys.
func Inline(head []byte) (text []byte, ok bool) {
	if len(head) == 0 || head[0] == pagedHead {
		return nil, false
	}
	return head, true
}

// Exists reports whether there is a document. Setting the root creates one.
func (d *Document) Exists() bool { return len(d.root.text) > 0 }

// Root returns the outermost value.
func (d *Document) Root() *Node { return &d.root }

// Literal returns a read-only node for a canonical text that is not part of the document.
func (d *Document) Literal(text []byte) *Node { return &Node{doc: d, text: text} }

// Delete removes the whole document.
func (d *Document) Delete() { d.root.Set(nil) }

// Changed reports whether there is something to commit.
func (d *Document) Changed() bool { return d.changed }

// Err returns the first error.
func (d *Document) Err() *katakv.Error { return d.err }

// Fail records an error, unless there is one already.
func (d *Document) Fail(err *katakv.Error) {
	if d.err == nil {
		d.err = err
	}
}

func (d *Document) damaged(what string) {
	if d.err == nil && d.store != nil {
		d.store.Damaged(what)
	}
	d.Fail(errUnreadable)
}

// Spend charges work, in units of about one byte scanned or allocated, and reports whether the command may continue. It
// records an error once the document's work limit or the store's read limit is exceeded. The store's limit bounds whole
// transactions and scripts, and moves long reads off the core.
func (d *Document) Spend(work int) bool {
	// Charge the store one read for each multiple of subkeyWork that the total passes, so that small amounts add up.
	subkeys := (d.work+work)/subkeyWork - d.work/subkeyWork
	if d.work += work; d.work > maxWork {
		d.Fail(errTooMuchWork)
	}
	for ; subkeys > 0 && d.err == nil && d.store != nil; subkeys-- {
		if !d.store.MayRead(0) {
			d.err = errUnreadable
		}
	}
	return d.err == nil
}

// Allocate is [Document.Spend] for memory that the command keeps until it ends.
func (d *Document) Allocate(bytes int) bool {
	isRefused := d.Spend(bytes) && d.store != nil && !d.store.Hold(bytes)
	if isRefused {
		d.err = errUnreadable
	}
	return d.err == nil
}

// read returns a subkey of a large JSON document: a B-tree page or a bucket of a member index. A missing one is
// reported as corruption. A write that is staged for Commit takes precedence over the stored version.
func (d *Document) read(name subkeyName) []byte {
	if data := d.staged[name]; data != nil || d.err != nil {
		return data
	}
	var data []byte
	// Skim raises the store's read limit, which the subkeys of the largest document would exceed. Spend bounds them
	// instead.
	d.store.Skim(func() { data, _ = d.store.Subkey(name.encode()) })
	if len(data) == 0 {
		d.damaged("corrupt document: missing page or index bucket")
	}
	d.Allocate(pageWork + len(data))
	return data
}
