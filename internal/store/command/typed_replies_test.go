package command_test

import (
	"bytes"
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/kata"
	"github.com/katakv/katakv/internal/testbed/commandtest"
)

func TestTypedReplies(t *testing.T) {
	record := commandtest.RecordReply(7, "v")
	if got, found, err := kata.DecodeRecord(&record); err != nil || !found || got.Revision != 7 || string(got.Value) != "v" {
		t.Errorf("record: got %+v, %v, %v", got, found, err)
	}
	missing := command.Reply{}
	if _, found, err := kata.DecodeRecord(&missing); found || err != nil {
		t.Errorf("missing record: got %v, %v", found, err)
	}
	for _, want := range []kata.Change{{}, {Applied: true, Revision: katakv.MaxRevision}, {Revision: 5}, {Applied: true}} {
		reply := want.Reply()
		if got, err := kata.DecodeChange(&reply); err != nil || got != want {
			t.Errorf("change: got %+v, %v; want %+v", got, err, want)
		}
	}
	want := internode.Page{Next: 99, Start: []byte("s"), More: true, Count: 1, Packed: []byte("p"), Large: []byte("l")}
	page := want.Reply()
	if got, err := internode.DecodePage(&page); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("page: got %+v, %v; want %+v", got, err, want)
	}
}

// asked is a state that records which page it is asked for.
type asked struct {
	internode.Shard
	command.Tx
	scan internode.Scan
}

func (a *asked) Internode() any { return a }

func (a *asked) Database() uint8 { return 0 }

func (a *asked) Page(s internode.Scan) internode.Page {
	a.scan = s
	return internode.Page{}
}

func TestScanOperation(t *testing.T) {
	want := internode.Scan{
		Slots: slot.Range{First: 7, Last: 16383}, Bounds: keyrange.Bounds{From: []byte("f"), To: []byte("t")},
		Order: keyrange.Descending, Start: []byte("s"), Count: 1, Bytes: 2, ValuesBelow: 3,
	}
	op := want.Operation(0)
	var tx asked
	op.Spec.Exec(&tx, op.Args)
	if op.Slot() != want.Slots.First || !reflect.DeepEqual(tx.scan, want) {
		t.Errorf("got %+v for slot %d, want %+v", tx.scan, op.Slot(), want)
	}
}

func TestAwaitShardStatus(t *testing.T) {
	replicas := []katakv.ReplicaID{7}
	for _, tt := range []struct {
		status     internode.ShardStatus
		ask, await bool
	}{
		{internode.ShardStatus{Configured: 4}, true, false},
		{internode.ShardStatus{Configured: 5}, true, true},
		{internode.ShardStatus{Configured: 6, Learners: replicas}, true, false},
		{internode.ShardStatus{Configured: 6, Learners: replicas, Ready: replicas}, true, true},
	} {
		ask, await := internode.AskShardStatus(3), internode.AwaitShardStatus(3, 5)
		if got := tt.status.Satisfies(&ask); got != tt.ask {
			t.Errorf("%+v, asked: got %v", tt.status, got)
		}
		if got := tt.status.Satisfies(&await); got != tt.await {
			t.Errorf("%+v, awaited: got %v", tt.status, got)
		}
	}
}

// FuzzTypedReply takes any reply of another node: it is read, or refused as malformed.
func FuzzTypedReply(f *testing.F) {
	for _, r := range commandtest.Replies() {
		f.Add(command.AppendReply(nil, &r))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		r, _, err := command.DecodeReply(data)
		if err != nil {
			return
		}
		_, _, recordErr := kata.DecodeRecord(&r)
		_, changeErr := kata.DecodeChange(&r)
		page, pageErr := internode.DecodePage(&r)
		_, recordsErr := page.Records()
		_, previousErr := internode.DecodePreviousPage(&r)
		for _, err := range []error{recordErr, changeErr, pageErr, recordsErr, previousErr} {
			if err != nil && !errors.Is(err, command.ErrMalformed) {
				t.Fatalf("got %v, want ErrMalformed", err)
			}
		}
	})
}

// A retry may come by HTTP or by the Go client, which writes conditions in capitals: a shard compares what was asked for.
func TestConditionsAreWrittenAsClientsDo(t *testing.T) {
	for want, c := range map[string]kata.Condition{
		"": {}, "IF ABSENT": {Absent: true}, "IF PRESENT": {Present: true}, "IF 12-3": {Revision: katakv.NewRevision(12, 3)},
	} {
		op := kata.SetRecord([]byte("k"), []byte("v"), c, kata.Expiry{})
		if got := string(bytes.Join(op.Args[4:], []byte(" "))); got != want {
			t.Errorf("%+v: got %q, want %q", c, got, want)
		}
	}
}

func TestRecordOptionsAreChecked(t *testing.T) {
	for line, want := range map[string]string{
		"KATA GET a EXPIRETIME":              "syntax error",
		"KATA GET a PEXPIRETIME x":           "syntax error",
		"KATA SET a 1 IF":                    "syntax error",
		"KATA SET a 1 PX 5 IF ABSENT":        "syntax error",
		"KATA SET a 1 KEEPTTL PX 5":          "syntax error",
		"KATA SET a 1 IF ABSENT EX 5 EX 6":   "syntax error",
		"KATA SET a 1 IF ABSENT PX 0":        "invalid expire time in 'kata|set' command",
		"KATA SET a 1 PX x":                  "value is not an integer or out of range",
		"KATA SET a 1 IF never KEEPTTL":      `the condition: "never" is no revision, which looks like 4711-0`,
		"KATA SET a 1 IF ABSENT px 5":        "",
		"KATA SET a 1 IF PRESENT keepttl":    "",
		"KATA SET a 1 EXAT 1":                "",
		"KATA IN 3 KATA SET a 1 IF 1-0 EX 1": "",
	} {
		got := ""
		if _, err := command.Parse(commandtest.Split(line)); err != nil {
			got = err.Message
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

func TestExpiryIsWrittenInMilliseconds(t *testing.T) {
	at := time.Date(2030, 1, 1, 0, 0, 0, 1_999_999, time.UTC)
	for want, e := range map[string]kata.Expiry{
		"": {}, "KEEPTTL": {Keep: true}, "PXAT 1893456000001": {At: at}, "PX 1": {In: 1}, "PX 1000": {In: time.Second}, "PX 1001": {In: time.Second + 1}, "PX -1": {In: -1},
	} {
		if got := string(bytes.Join(e.Words(), []byte(" "))); got != want {
			t.Errorf("%+v: got %q, want %q", e, got, want)
		}
	}
}
