package server

import (
	"cmp"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/api/listing"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/kata"
	"github.com/katakv/katakv/internal/store/syntax"
)

// isRangeWith reports whether a command is KATA RANGE after the prefix KATA WITH.
func isRangeWith(q queuedCommand) bool {
	if q.spec != withSpec {
		return false
	}
	inner, err := command.Resolve(q.args[withSpec.CommandAt:])
	return err == nil && inner == kata.RangeSpec
}

// kataRange answers KATA RANGE, which may follow KATA WITH, with one page. Like the HTTP port, it covers all shards on
// either port, and hides what the user may not read.
func (r *request) kataRange() {
	if r.output.shared != nil { // the prefix KATA WITH has hidden the command's SpecAfterSync
		r.obligations.awaitSync(r.w)
	}
	if r.Topology.Map == nil {
		r.Error(router.ErrNoCluster)
		return
	}
	e, err := r.parseRangeEnvelope()
	if r.Failed(err) {
		return
	}
	var call router.Call
	call.Reply, err = r.listRange(withoutPrefixes(r.Spec, r.Args, 0).Args, e, &call.ServedByShard)
	if r.Failed(err) {
		return
	}
	r.output.replies.hold(&call.Reply)
	r.routing.reads.recordServed(&call)
	r.respond(&call, e)
}

// parseRangeEnvelope does not use the batch's envelopes, whose sessions belong to their calls.
func (r *request) parseRangeEnvelope() (e envelope, err *katakv.Error) {
	if r.Spec != withSpec {
		return e, nil
	}
	with, err := kata.ParseWith(r.Args)
	if err == nil {
		e.options, err = newWithOptions(with, r.Topology)
	}
	return e, err
}

// listRange returns the reply to KATA RANGE, and records how each shard has answered in served.
func (r *request) listRange(args [][]byte, e envelope, served *[]katakv.Served) (command.Reply, *katakv.Error) {
	query, packed, err := syntax.ParseKataRange(args)
	if err != nil {
		return command.Reply{}, err
	}
	if level := r.Topology.Map.FeatureLevel; level < feature.KeyRanges {
		return command.Reply{}, command.FeatureLevelError(kata.RangeSpec.FullName(), feature.KeyRanges, level)
	}
	memory := r.output.replies.budget.Reserve()
	config := r.listingConfig(e, served)
	config.Memory = &memory
	l, err := listing.New(r.server.ctx, config, query, nil)
	if err != nil {
		return command.Reply{}, err
	}
	defer l.Close()
	var page []keyrange.Record
	for err == nil && !l.Done() {
		page, err = l.Next(r.identity.user)
	}
	return recordsReply([]command.Reply{command.FlagReply(!l.Ended())}, page, packed), err
}

// listingConfig connects a listing to the connection's read level and session, or to those of KATA WITH.
func (r *request) listingConfig(e envelope, served *[]katakv.Served) listing.Config {
	o := dispatch.Options{Read: r.routing.consistency(r.Topology)}
	if e.options != nil {
		o.Session = &e.options.session
		if !e.options.Default {
			o.Read = e.options.Read
		}
	}
	config := listing.Config{
		Database: r.db.current(), Topology: r.Topology, Patience: r.output.replies.patience, OnePage: true,
		Rounds: &r.server.config.Memory.Searches,
		Run: func(calls []router.Call) {
			r.submitter.Run(r.server.ctx, r.submitter.Batch(calls, &o))
			for i := range calls {
				*served = withServed(*served, calls[i].Served)
			}
		},
	}
	if o.Read.Level == katakv.LevelStrong {
		config.Pins = r.server.config.Pins
	}
	return config
}

// withServed adds an answer to a list that has the latest one of each shard.
func withServed(list []katakv.Served, answer katakv.Served) []katakv.Served {
	at := slices.IndexFunc(list, func(s katakv.Served) bool { return s.Shard == answer.Shard })
	switch {
	case answer.Index == 0:
	case at < 0:
		list = append(list, answer)
	case answer.Index > list[at].Index:
		list[at] = answer
	}
	return list
}

// recordsReply is an array of some flags, and the records. Packed records follow their number. A deleted key has the
// type "none".
func recordsReply(flags []command.Reply, page []keyrange.Record, packed bool) command.Reply {
	array := func(elements ...command.Reply) command.Reply {
		return command.Reply{Kind: command.ReplyArray, Array: elements}
	}
	if packed {
		count := command.IntReply(int64(len(page)))
		return array(append(flags, count, command.BulkReply(keyrange.Pack(page)))...)
	}
	records := make([]command.Reply, len(page))
	for i := range page {
		r := &page[i]
		var value command.Reply
		if r.Value != nil {
			value = command.BulkReply(r.Value)
		}
		kind := cmp.Or(r.Type, command.TypeString.String())
		if r.Revision == 0 {
			kind = "none"
		}
		records[i] = array(command.BulkReply(r.Key), command.StatusReply(kind),
			command.RevisionReply(r.Revision), command.IntReply(int64(r.Size)),
			command.IntReply(cmp.Or(r.ExpireAt, -1)), value)
	}
	return array(append(flags, array(records...))...)
}
