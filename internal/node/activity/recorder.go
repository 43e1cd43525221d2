package activity

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/keycounts"
)

const (
	// ratePeriod is short, so that rates follow an incident. historyPeriod is for what an operator looks up afterwards.
	ratePeriod, historyPeriod = 5 * time.Second, 150 * time.Second
	// reportedRows is how many rows of a table a node sends. It exceeds MaxRows, since nodes rank keys differently and
	// a viewer may not see all of them.
	reportedRows = 128
	// maxScriptKeys is how many keys of a cross-shard script are shown as an example.
	maxScriptKeys = 8
)

type keyUse struct {
	Samples, Writes, Bytes int64
	Client                 vote[Client]
}

func (u *keyUse) merge(other keyUse) {
	u.Samples, u.Writes, u.Bytes = u.Samples+other.Samples, u.Writes+other.Writes, u.Bytes+other.Bytes
	u.Client.merge(other.Client)
}

type clientUse struct {
	Bytes   int64
	Command vote[string]
}

func (u *clientUse) merge(other clientUse) {
	u.Bytes += other.Bytes
	u.Command.merge(other.Command)
}

// scriptCall is an example call of a cross-shard script.
type scriptCall struct {
	DB         uint8
	Subject    Subject
	Undeclared bool
}

type slowCommand struct {
	At       time.Time
	Duration time.Duration
	Args     []string
	Subject  Subject
	Client   Client
}

// rates is one generation of the short window.
type rates struct {
	commands, crossShard int64
	keys                 table[key, keyUse]
	clients              table[Client, clientUse]
	scripts              table[string, scriptCall]
}

// history is one generation of the long window.
type history struct {
	keys table[key, bool] // only the weights are used
	slow []slowCommand    // the slowest first
}

// recorder holds a node's samples.
type recorder struct {
	mu      sync.Mutex
	dice    Dice
	rates   window[rates]
	history window[history]
}

// add adds a sampled command to the statistics of busy clients and hot keys. All amounts are multiplied by the sample's
// weight, to estimate the real traffic. Keys go into the short window, for current rates, and into the long one, for
// OBJECT FREQ.
func (r *recorder) add(now time.Time, client Client, c *Command) {
	op, bytes, name := &c.Operation, c.bytes()*c.Weight, c.Operation.Spec.FullName()
	r.mu.Lock()
	defer r.mu.Unlock()
	recent, past := r.rates.at(now, ratePeriod), r.history.at(now, historyPeriod)
	recent.commands += c.Weight
	recent.clients.add(client, c.Weight).merge(clientUse{Bytes: bytes, Command: vote[string]{name, c.Weight}})
	if op.Spec.Flags.Has(command.SpecInspects) { // asking how hot a key is must not heat it
		return
	}
	for k, keys := range sampledKeys(op, maxCountedKeys, &r.dice) {
		weight := keys * c.Weight
		use := keyUse{Samples: 1, Bytes: bytes * keys / int64(op.NumKeys()), Client: vote[Client]{client, weight}}
		if op.Writes() {
			use.Writes = weight
		}
		recent.keys.add(k, weight).merge(use)
		past.keys.add(k, weight)
	}
}

// RecordSlow records a slow command. args are its arguments, shortened and without passwords; the hub keeps them.
func (h *Hub) RecordSlow(now time.Time, client Client, op *command.Operation, args []string, took time.Duration) {
	r := &h.recorder
	r.mu.Lock()
	defer r.mu.Unlock()
	if past := r.history.at(now, historyPeriod); len(past.slow) < MaxRows || took > past.slow[MaxRows-1].Duration {
		past.slow = slowest(MaxRows, past.slow, []slowCommand{{now, took, args, subjectOf(op), client}})
	}
}

func slowest(limit int, lists ...[]slowCommand) []slowCommand {
	all := slices.Concat(lists...)
	slices.SortStableFunc(all, func(a, b slowCommand) int { return cmp.Compare(b.Duration, a.Duration) })
	return all[:min(len(all), limit)]
}

// RecordCrossShardCommands counts commands that take the path of a cross-shard transaction.
func (h *Hub) RecordCrossShardCommands(now time.Time, count int) {
	r := &h.recorder
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rates.at(now, ratePeriod).crossShard += int64(count)
}

// RecordCrossShard counts a call of a script that needs several shards, for the activity summary. The first call in a
// window that declares keys is kept as an example. undeclared says that the declared keys are in one shard, and that
// the script has used others.
func (h *Hub) RecordCrossShard(now time.Time, script string, op *command.Operation, undeclared bool) {
	r := &h.recorder
	r.mu.Lock()
	defer r.mu.Unlock()
	call := r.rates.at(now, ratePeriod).scripts.add(ShortName(script), 1)
	if call.Subject.Keys == nil {
		call.DB, call.Undeclared = op.DB, undeclared
		for i := range min(op.NumKeys(), maxScriptKeys) {
			call.Subject.Keys = append(call.Subject.Keys, keycounts.ShortName(op.Key(i)))
		}
	}
}

// report is a node's share of a [Summary]. Its amounts are per reportUnit, so that they can be added although the
// nodes' windows differ.
type report struct {
	Window               time.Duration
	Commands, CrossShard int64
	Keys                 []row[key, keyUse]
	Clients              []row[Client, clientUse]
	Scripts              []row[string, scriptCall]
	Slow                 []slowCommand
}

const reportUnit = 100 * time.Second

// report returns this node's share of the activity summary: its hottest keys, busiest clients, cross-shard scripts and
// slow commands. It merges the two generations of each sliding window. Amounts are scaled to reportUnit, so that they
// can be added to those of nodes whose windows have other lengths.
func (r *recorder) report(now time.Time) *report {
	r.mu.Lock()
	recent, past := r.rates.at(now, ratePeriod), r.history.at(now, historyPeriod)
	before := &r.rates.previous
	out := &report{
		Window:     max(now.Sub(r.rates.since), time.Second),
		Commands:   recent.commands + before.commands,
		CrossShard: recent.crossShard + before.crossShard,
		Keys:       slices.Concat(recent.keys.rows, before.keys.rows),
		Clients:    slices.Concat(recent.clients.rows, before.clients.rows),
		Scripts:    slices.Concat(recent.scripts.rows, before.scripts.rows),
		Slow:       slices.Concat(past.slow, r.history.previous.slow),
	}
	r.mu.Unlock()

	scale := func(amounts ...*int64) {
		for _, n := range amounts {
			*n = int64(float64(*n) * float64(reportUnit) / float64(out.Window))
		}
	}
	scale(&out.Commands, &out.CrossShard)
	out.Keys = merged(reportedRows, (*keyUse).merge, out.Keys)
	for i := range out.Keys {
		k := &out.Keys[i]
		scale(&k.Weight, &k.Value.Writes, &k.Value.Bytes, &k.Value.Client.Lead)
	}
	out.Clients = merged(MaxRows, (*clientUse).merge, out.Clients)
	for i := range out.Clients {
		scale(&out.Clients[i].Weight, &out.Clients[i].Value.Bytes)
	}
	out.Scripts = merged(reportedRows, nil, out.Scripts)
	for i := range out.Scripts {
		scale(&out.Scripts[i].Weight)
	}
	return out
}

// keyHistory returns how often the hottest keys were used in the long window. A key may have two rows.
func (r *recorder) keyHistory(now time.Time) []row[key, bool] {
	r.mu.Lock()
	defer r.mu.Unlock()
	past := r.history.at(now, historyPeriod)
	return slices.Concat(past.keys.rows, r.history.previous.keys.rows)
}
