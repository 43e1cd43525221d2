package txn_test

import (
	"errors"
	"reflect"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/testbed/commandtest"
)

func TestParticipantRoundTrip(t *testing.T) {
	for i, want := range commandtest.Participants() {
		op := want.Operation()
		sent, rest, err := command.DecodeOperation(command.AppendOperation(nil, &op))
		if err != nil || len(rest) > 0 || !sent.Writes() || sent.Slot() != want.Slot {
			t.Fatalf("participant %d: got %+v for slot %d, %v", i, sent, sent.Slot(), err)
		}
		got, refusal := txn.ParseParticipant(sent.Args)
		if refusal != nil {
			t.Fatalf("participant %d: %v", i, refusal)
		}
		got.ScriptRules = sent.ScriptRules
		if len(got.Commands) != len(want.Commands) {
			t.Fatalf("participant %d: got %d commands", i, len(got.Commands))
		}
		for c := range want.Commands {
			if !commandtest.SameOperation(&got.Commands[c], &want.Commands[c]) {
				t.Errorf("participant %d: command %d is %q", i, c, got.Commands[c].Args)
			}
		}
		got.Commands, want.Commands = nil, nil
		if !reflect.DeepEqual(*got, want) {
			t.Errorf("participant %d: got %+v, want %+v", i, *got, want)
		}
	}
}

func TestMalformedParticipantsAreRefused(t *testing.T) {
	key := []byte("{a}k")
	here := slot.Of(key)
	for name, spoil := range map[string]func(*txn.Participant){
		"primary without slots":  func(p *txn.Participant) { p.Slots = nil },
		"slots without primary":  func(p *txn.Participant) { p.Slots = []katakv.Slot{here + 1} },
		"slots at a non-primary": func(p *txn.Participant) { p.Primary++ },
		"copy to another slot":   func(p *txn.Participant) { p.Commands[0] = command.New("copy", key, []byte("other")) },
		"unknown database":       func(p *txn.Participant) { p.Commands[0].DB = slot.Single + 1 },
		"no key":                 func(p *txn.Participant) { p.Commands[0] = command.New("dbsize") },
		"watched nowhere":        func(p *txn.Participant) { p.Watched[0].DB = slot.Single + 1 },
		"long key":               func(p *txn.Participant) { p.Watched[0].Key = append(key, make([]byte, katakv.MaxKeyBytes)...) },
	} {
		p := txn.Participant{
			Slot: here, Primary: here, Slots: []katakv.Slot{here},
			Watched:  []txn.WatchedIn{{Watched: txn.Watched{Key: key}}},
			Commands: []command.Operation{command.New("get", key)},
		}
		if _, err := txn.ParseParticipant(p.Operation().Args); err != nil {
			t.Fatal(err)
		}
		spoil(&p)
		op := p.Operation()
		if _, _, err := command.DecodeOperation(command.AppendOperation(nil, &op)); !errors.Is(err, command.ErrMalformed) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestParticipantAnswers(t *testing.T) {
	for _, want := range []txn.ParticipantAnswer{
		{Outcome: txn.ParticipantLogged, Replies: []command.Reply{command.OKReply(), {}}},
		{Outcome: txn.ParticipantRefused, Replies: []command.Reply{}},
	} {
		reply := want.Reply()
		if got, err := txn.DecodeParticipantAnswer(&reply); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, %v; want %+v", got, err, want)
		}
	}
	for _, reply := range commandtest.Replies() {
		if got, err := txn.DecodeParticipantAnswer(&reply); err == nil && got.Outcome > txn.ParticipantRefused {
			t.Errorf("%s: got %+v", commandtest.Show(&reply), got)
		}
	}
}

func TestSteps(t *testing.T) {
	id := txn.ID{Node: 5, Number: 1<<63 - 1}
	for step := txn.StepAsk; step <= txn.StepApplyEarly; step++ {
		op := txn.StepOf(id, 77, step)
		sent, _, err := command.DecodeOperation(command.AppendOperation(nil, &op))
		if err != nil || sent.Slot() != 77 {
			t.Fatalf("step %d: slot %d, %v", step, sent.Slot(), err)
		}
		if i, s, got, err := txn.ParseStep(sent.Args); err != nil || i != id || s != 77 || got != step {
			t.Errorf("step %d: got %v, %d, %d, %v", step, i, s, got, err)
		}
	}
	for _, want := range []txn.State{
		{}, {Outcome: txn.Committed, Slots: []katakv.Slot{0, katakv.SlotCount - 1}},
	} {
		reply := want.Reply()
		if got, err := txn.DecodeState(&reply); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, %v; want %+v", got, err, want)
		}
	}
}
