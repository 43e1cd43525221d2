package wide

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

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
			at.dump, err = t.dump(ctx, at.variables()["a"])
			if err != nil {
				return nil, fmt.Errorf("%w: %w", errRefused, err)
			}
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
	keys := at.keys
	if !strings.Contains(u.fixture, "$a") {
		keys = 1
	}
	at.batch = at.elements
	var commands [][]string
	for at.key = range keys {
		at.first = 1
		commands = append(commands, at.commands(u.fixture)...)
		if strings.Contains(u.script, "$b") {
			at.first += at.elements / 2
			commands = append(commands, at.commands(strings.ReplaceAll(u.fixture, "$a", "$b"))...)
		}
	}
	return t.send(ctx, commands)
}

// newWorker connects to the server. The connection is closed when ctx ends.
func (u use) newWorker(ctx context.Context, t *target, at place) (worker, error) {
	conn, err := t.dial(ctx)
	if err != nil {
		return nil, err
	}
	random := rand.New(rand.NewPCG(uint64(at.connection), 0))
	var requests [pipelinesPerConnection]request
	for i := range requests {
		var commands [][]string
		for range at.depth {
			at.key, at.first = random.IntN(at.keys), 1+random.IntN(at.elements-at.batch+1)
			commands = append(commands, at.commands(u.script+"; "+at.between)...)
		}
		if t.spec.RedisCluster && slices.ContainsFunc(commands, lacksKey) {
			return nil, fmt.Errorf("%w: a command without a key has no primary", errRefused)
		}
		requests[i] = t.newRequest(commands)
	}
	sent := 0
	return func() (int, error) {
		sent++
		return at.depth, conn.exchange(requests[sent%len(requests)])
	}, nil
}
