package wide

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/katakv/katakv/bench/internal/traffic"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/store/command"
	_ "github.com/katakv/katakv/internal/store/command/catalog" // fills the table
	"github.com/katakv/katakv/internal/testbed/commandtest"
)

// commandRows returns the rows of the patterns, and of all commands that work on data.
func commandRows(o *Options) (rows []row) {
	small, mixed, large := inputs(o.Scale)
	add := func(name string, u use) {
		for _, in := range []input{small, mixed, large} {
			rows = append(rows, row{name: name + ", " + in.name, prepare: u.preparer(place{input: in, prefix: o.Prefix})})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(patterns)) {
		add(name, patterns[name])
	}
	for _, s := range dataCommands() {
		u := scripts[s.FullName()]
		u = use{cmp.Or(u.fixture, fixtures[s.Group]), cmp.Or(u.script, generate(s))}
		add(strings.ToUpper(strings.ReplaceAll(s.FullName(), "|", " ")), u)
	}
	return rows
}

// dataCommands returns the commands of the table that need rows. Those that empty a database are last, because their
// range deletions would slow the next rows.
func dataCommands() []*command.Spec {
	var first, last []*command.Spec
	for _, container := range command.All() {
		for _, s := range append([]*command.Spec{container}, container.Subcommands...) {
			onData := s.Flags&(command.SpecWrite|command.SpecReadOnly|command.SpecScript) != 0
			switch {
			case !onData || s.Refusal != "" || omitted[s.FullName()] != "":
			case s.Group == command.GroupServer:
				last = append(last, s)
			default:
				first = append(first, s)
			}
		}
	}
	return append(first, last...)
}

// generate returns a script that has a command with its required arguments. It repeats what may be repeated.
func generate(s *command.Spec) string {
	return strings.Join(appendRequired(strings.Split(s.FullName(), "|"), commandtest.ParseSyntax(s.Syntax)[0]), " ")
}

func appendRequired(words []string, terms []commandtest.Term) []string {
	for _, term := range terms {
		switch {
		case term.Word != "":
			words = append(words, cmp.Or(arguments[term.Word], term.Word))
		case !term.Optional:
			words = appendRequired(words, term.Choices[0])
		case term.Repeats && term.Choices[0][0].Word == "key":
			words = append(words, "$b")
		case term.Repeats && words[len(words)-1] != "$a":
			first := len(words) - len(term.Choices[0])
			words = append(words[:first], "<"+strings.Join(words[first:], " ")+">")
		}
	}
	return words
}

// pipelinesPerConnection is how many different pipelines a connection sends in turn.
const pipelinesPerConnection = 8

// preparer returns the [row.prepare] of a use.
func (u use) preparer(at place) func(context.Context, *target) ([]worker, error) {
	return func(ctx context.Context, t *target) ([]worker, error) {
		err := u.fill(ctx, t, at)
		if err != nil {
			return nil, err
		}
		if strings.Contains(u.script, "$dump") {
			var dump client.Value
			dump, err = t.control.Do(ctx, "DUMP", at.variables()["a"])
			if err != nil {
				return nil, fmt.Errorf("%w: %w", errRefused, err)
			}
			at.dump = string(dump.Bytes)
		}
		workers := make([]worker, connections)
		for i := range workers {
			at.connection = i
			workers[i], err = u.newWorker(ctx, t, at)
			if err != nil {
				return nil, err
			}
		}
		return workers, nil
	}
}

// fill writes the fixture.
func (u use) fill(ctx context.Context, t *target, at place) error {
	conn, err := traffic.Dial(ctx, t.cluster[0].Addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	keys, p := at.keys, new(traffic.Pipeline)
	if !strings.Contains(u.fixture, "$a") {
		keys = 1
	}
	at.batch = at.elements
	for at.key = range keys {
		at.first = 1
		encode(p, at.commands(u.fixture))
		if strings.Contains(u.script, "$b") {
			at.first += at.elements / 2
			encode(p, at.commands(strings.ReplaceAll(u.fixture, "$a", "$b")))
		}
	}
	return exchange(conn, p)
}

// newWorker connects to the server. The connection is closed when ctx ends.
func (u use) newWorker(ctx context.Context, t *target, at place) (worker, error) {
	conn, err := traffic.Dial(ctx, t.cluster[0].Addr)
	if err != nil {
		return nil, err
	}
	random := rand.New(rand.NewPCG(uint64(at.connection), 0))
	var pipelines [pipelinesPerConnection]traffic.Pipeline
	for i := range pipelines {
		for range at.depth {
			at.key, at.first = random.IntN(at.keys), 1+random.IntN(at.elements-at.batch+1)
			encode(&pipelines[i], at.commands(u.script+"; "+at.between))
		}
	}
	sent := 0
	return func() (int, error) {
		sent++
		return at.depth, exchange(conn, &pipelines[sent%len(pipelines)])
	}, nil
}

func encode(p *traffic.Pipeline, commands [][]string) {
	for _, args := range commands {
		p.Read(args[0], len(args)-1)
		for _, arg := range args[1:] {
			p.Text(arg)
		}
	}
}

// exchange sends a pipeline, and reads its replies meanwhile if they could fill the socket's buffers.
func exchange(conn *traffic.Conn, p *traffic.Pipeline) error {
	const maxUnreadCommands = 500
	sent := make(chan error, 1)
	send := func() {
		_, err := conn.Send(p)
		sent <- err
	}
	if p.Commands > maxUnreadCommands {
		go send()
	} else {
		send()
	}
	failure, err := conn.Receive(p.Commands)
	if failure != "" && failure != traffic.MissingData {
		return fmt.Errorf("%w: %s", errRefused, failure)
	}
	return cmp.Or(err, <-sent)
}
