package sim

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

// documents is a load of JSON documents in several slots. Clients add unique tokens to an array, an object and a string
// in each. All three keep their order, so the history records them as append-only keys for
// [simcheck.StrictlySerializable]. Each document also has a balance, and an array that scripts rotate.
type documents struct {
	load
	// created is the number of [documentShapes] whose keys are known to exist.
	created int
	tokens  int
	history check.History
}

type documentShape struct {
	key string
	// padding is the number of spaces after each token, and ring the length of the rotated array.
	padding, ring int
}

// The first document stays in one record, the second outgrows it, and the third has several pages from the start.
var documentShapes = []documentShape{{"document:small", 0, 2}, {"document:growing", 100, 8}, {"document:large", 0, 100}}

const (
	// firstEditor is the first client number of these clients. Others use other ranges.
	firstEditor    = firstBookkeeper + 3000
	documentsShare = 0.12
	editors        = 3

	rotateRings = `for _, key in ipairs(KEYS) do
	redis.call('json.arrappend', key, '.ring', redis.call('json.arrpop', key, '.ring', 0))
end`
	// clearAndFail must be rolled back.
	clearAndFail = `for _, key in ipairs(KEYS) do redis.call('json.clear', key, '$.*') end
error('` + plannedFailure + `')`
)

// ringText returns the array after the given number of rotations.
func (s documentShape) ringText(first int) string {
	elements := make([]string, s.ring)
	for i := range elements {
		elements[i] = fmt.Sprintf(`"%-100d"`, (first+i)%s.ring)
	}
	return "[" + strings.Join(elements, ",") + "]"
}

// newDocuments starts the clients in a share of the plans.
func newDocuments(c *Cluster) *documents {
	d := &documents{load: load{cluster: c, crossShard: true}}
	if c.runsLoad("documents", newRand(c.opts.Seed, "documents"), documentsShare) {
		for i := range editors {
			e := d.newEditor(i)
			e.repeat(e.act)
		}
	}
	return d
}

// editor is a client of the documents.
type editor struct {
	loadClient
	documents *documents
}

func (d *documents) newEditor(i int) *editor {
	return &editor{loadClient: newLoadClient(&d.load, firstEditor+i, 0), documents: d}
}

func (e *editor) act() {
	if e.documents.created < len(documentShapes) {
		e.create()
		return
	}
	read := func() { e.read(func(bool) { e.next() }) }
	pick(e.rng, e.appendToken, e.appendToken, e.addMembers, e.transfer, e.runScript, read)()
}

// write sends a request that must not return an error. The end of the request ends the action.
func (e *editor) write(r *request, ended func(requestResult)) {
	r.patience, r.done = maxPatience, func(a requestResult) {
		for _, reply := range append([]command.Reply{a.reply}, a.reply.Array...) {
			if a.outcome == katakv.OutcomeApplied && reply.Kind == command.ReplyError {
				e.cluster.fail(fmt.Errorf("a write to a document failed: %w", reply.Err))
			}
		}
		ended(a)
		e.next()
	}
	e.start(r, true)
}

func (e *editor) create() {
	d := e.documents
	i := d.created
	text := `{"array":[],"object":{},"string":"","ring":` + documentShapes[i].ringText(0) + `,"balance":0}`
	e.write(&request{op: commandOn("json.set", documentShapes[i].key, "$", text, "nx")}, func(a requestResult) {
		if a.outcome == katakv.OutcomeApplied {
			d.created = max(d.created, i+1)
		}
	})
}

// drawPair returns two different documents.
func (e *editor) drawPair() [2]documentShape {
	order := e.rng.Perm(len(documentShapes))
	return [2]documentShape{documentShapes[order[0]], documentShapes[order[1]]}
}

// newToken returns the append of a new token for the history, and the token as a JSON string.
func (e *editor) newToken(s documentShape, path string) (check.Operation, string) {
	e.documents.tokens++
	token := fmt.Sprint(e.documents.tokens, simcheck.TokenEnd)
	op := check.Operation{Client: e.number, Kind: check.Append, Keys: []string{s.key + path}, Values: []string{token}}
	return op, `"` + token + strings.Repeat(" ", s.padding) + `"`
}

// record adds an operation to the history. If it was applied, reply replaces the real one.
func (d *documents) record(op check.Operation, a requestResult, reply check.Reply) {
	if op = a.result().Complete(op); op.Outcome == katakv.OutcomeApplied {
		op.Reply = reply
	}
	d.history = append(d.history, op)
}

// unknownLength is the reply to an append whose position only reads can show.
var unknownLength = check.Reply{Kind: check.Int}

func (e *editor) appendToken() {
	s, name, path := pick(e.rng, documentShapes...), "json.arrappend", ".array"
	if e.rng.IntN(3) == 0 {
		name, path = "json.strappend", ".string"
	}
	op, token := e.newToken(s, path)
	e.write(&request{op: commandOn(name, s.key, path, token)}, func(a requestResult) {
		e.documents.record(op, a, unknownLength)
	})
}

// addMembers adds a token to two documents with one JSON.MSET.
func (e *editor) addMembers() {
	var steps []check.Operation
	var args []string
	for _, s := range e.drawPair() {
		step, token := e.newToken(s, ".object")
		steps, args = append(steps, step), append(args, s.key, "$.object["+token+"]", "null")
	}
	op := transactionOf(steps, nil)
	op.Client = e.number
	e.write(&request{op: commandOn("json.mset", args...)}, func(a requestResult) {
		e.documents.record(op, a, check.Reply{Kind: check.Array, Array: []check.Reply{unknownLength, unknownLength}})
	})
}

func (e *editor) transfer() {
	pair, amount := e.drawPair(), 1+e.rng.IntN(largestDelta)
	e.write(&request{atomic: &atomicCommands{untraced: true, commands: []command.Operation{
		commandOn("json.numincrby", pair[0].key, ".balance", fmt.Sprint(-amount)),
		commandOn("json.numincrby", pair[1].key, ".balance", fmt.Sprint(amount)),
	}}}, func(requestResult) {})
}

// runScript runs a script on one document or on two.
func (e *editor) runScript() {
	pair, keys := e.drawPair(), pick(e.rng, "1", "2")
	if e.rng.IntN(4) == 0 {
		e.send(maxPatience, commandOn("eval", clearAndFail, keys, pair[0].key, pair[1].key),
			func(requestResult) { e.next() })
		return
	}
	e.write(&request{op: commandOn("eval", rotateRings, keys, pair[0].key, pair[1].key)}, func(requestResult) {})
}

// read reads all documents with one JSON.MGET.
func (e *editor) read(done func(ok bool)) {
	var args []string
	for _, s := range documentShapes {
		args = append(args, s.key)
	}
	e.send(maxPatience, commandOn("json.mget", append(args, ".")...), func(a requestResult) {
		if a.outcome == katakv.OutcomeApplied {
			if err := e.recordRead(a); err != nil {
				e.cluster.fail(fmt.Errorf("JSON.MGET: %w", err))
			}
		}
		done(a.outcome == katakv.OutcomeApplied)
	})
}

// tokensOnly removes everything but the tokens from the text of an array, an object or a string.
var tokensOnly = strings.NewReplacer(":null", "", " ", "", `"`, "", ",", "", "[", "", "]", "", "{", "", "}", "")

// recordRead checks the rings and the balances, and adds the tokens to the history.
func (e *editor) recordRead(a requestResult) error {
	if len(a.reply.Array) != len(documentShapes) {
		return fmt.Errorf("got %+v", a.reply)
	}
	op, reply, total := check.Operation{Client: e.number, Kind: check.MGet}, check.Reply{Kind: check.Array}, 0
	for i, s := range documentShapes {
		var got struct {
			Array, Object, String, Ring json.RawMessage
			Balance                     int
		}
		if err := json.Unmarshal(a.reply.Array[i].Bulk, &got); err != nil {
			return fmt.Errorf("%s: %w", s.key, err)
		}
		ring, first := string(got.Ring), 0
		if _, err := fmt.Sscanf(ring, `["%d`, &first); err != nil || ring != s.ringText(first) {
			return fmt.Errorf("%s has the ring %s", s.key, strings.ReplaceAll(ring, " ", ""))
		}
		total += got.Balance
		op.Keys = append(op.Keys, s.key+".array", s.key+".object", s.key+".string")
		for _, text := range []json.RawMessage{got.Array, got.Object, got.String} {
			reply.Array = append(reply.Array, check.Reply{Kind: check.Bulk, Bulk: tokensOnly.Replace(string(text))})
		}
	}
	if total != 0 {
		return fmt.Errorf("the balances add up to %d, want 0", total)
	}
	e.documents.record(op, a, reply)
	return nil
}

// check reads the final documents and checks the history.
func (d *documents) check() error {
	if d.created < len(documentShapes) {
		return nil
	}
	if err := d.cluster.awaitReads("the documents", firstEditor, d.newEditor(editors).read); err != nil {
		return err
	}
	return simcheck.StrictlySerializable(d.history)
}
