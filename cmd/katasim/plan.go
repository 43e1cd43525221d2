package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/katakv/katakv/internal/testbed/sim"
)

// planChanges are the changes that the command line makes to a seed's plan.
type planChanges struct {
	faults  string
	loads   string
	without string
	clients int
	safety  time.Duration
	severed bool
	pebble  string
	moves   string
	contend bool
	grow    bool
	search  bool
	disks   bool
}

// register defines the flags of the changes.
func (c *planChanges) register(flags *flag.FlagSet) {
	flags.StringVar(&c.faults, "faults", "",
		"kinds of fault and their mean intervals, such as kill/2s,lag/5s (default: as drawn)")
	flags.StringVar(&c.loads, "loads", "", "additional groups of clients: \"none\", or some of "+
		strings.Join(sim.LoadNames(), ",")+" (default: as drawn)")
	flags.StringVar(&c.without, "without", "",
		"kinds of fault to leave out, separated by commas; \"all\" leaves out every kind")
	flags.IntVar(&c.clients, "clients", 0, "number of clients (default: as drawn)")
	flags.DurationVar(&c.safety, "safety", 0, "how long faults are injected, in simulated time (default: as drawn)")
	flags.BoolVar(&c.severed, "severed", true, "let a minority stay cut off when the plan says so")
	flags.StringVar(&c.pebble, "pebble", "", "\"yes\" or \"no\" instead of what is drawn: the state in real Pebble")
	flags.StringVar(&c.moves, "moves", "",
		"\"yes\" or \"no\" instead of what is drawn: replicas move, nodes come and go")
	flags.BoolVar(&c.contend, "contend", false, "let transactions over shards hold locks most of the time")
	flags.BoolVar(&c.grow, "grow", false, "begin with one node, and let others join and be discarded")
	flags.BoolVar(&c.disks, "disks", false, "place skewed shards on disks of different sizes, with little space")
	flags.BoolVar(&c.search, "search", false, "replace the clients by writers and searchers of indexed documents")
}

// parsePlanChanges is the inverse of [planChanges.flags]. If a flag is repeated, the last value counts.
func parsePlanChanges(text string) (planChanges, error) {
	var c planChanges
	flags := flag.NewFlagSet("plan", flag.ContinueOnError)
	c.register(flags)
	_, err := parse(flags, strings.Fields(text), io.Discard)
	return c, err
}

// plan draws a seed's plan and applies the changes.
func (c *planChanges) plan(seed uint64) (sim.Plan, error) {
	p := sim.Draw(seed)
	if c.disks && len(p.Options.Capacity.Machines) == 0 {
		p.LimitCapacity(rand.New(rand.NewPCG(seed, 3)))
	}
	if c.search {
		p.Search()
	}
	if c.grow && len(p.Options.Growth) == 0 {
		p.Grow(rand.New(rand.NewPCG(seed, 2)))
	}
	if c.contend && !p.Workload.Contended {
		p.Contend(rand.New(rand.NewPCG(seed, 1)))
	}
	if err := errors.Join(c.replaceFaults(&p), c.replaceLoads(&p)); err != nil {
		return p, err
	}
	if c.without == "all" {
		p.Faults = nil
	} else if c.without != "" {
		names := strings.Split(c.without, ",")
		for _, name := range names {
			if !slices.Contains(sim.FaultNames(), name) {
				return p, usagef("no fault is named %q: 'katasim faults' lists them", name)
			}
		}
		p = p.Without(names...)
	}
	if c.clients < 0 || c.safety < 0 {
		return p, usagef("--clients and --safety are not negative")
	}
	if c.clients > 0 {
		p.Workload.Clients = c.clients
	}
	if c.safety > 0 {
		p.Safety = c.safety
	}
	if !c.severed {
		p.Severed = sim.SeveredNot
	}
	switch c.pebble {
	case "":
	case "yes", "no":
		p.Options.Pebble = c.pebble == "yes"
	default:
		return p, usagef("--pebble is \"yes\" or \"no\", not %q", c.pebble)
	}
	switch c.moves {
	case "":
	case "yes":
		if p.Moves == (sim.Moves{}) {
			p.Migrate(rand.New(rand.NewPCG(seed, 0)))
		}
	case "no":
		p.Moves = sim.Moves{}
	default:
		return p, usagef("--moves is \"yes\" or \"no\", not %q", c.moves)
	}
	return p, nil
}

func (c *planChanges) replaceFaults(p *sim.Plan) error {
	if c.faults == "" {
		return nil
	}
	// A short retention of request ids is safe only with the faults that were drawn for it.
	p.Faults, p.Options.RequestRetention = nil, 0
	for fault := range strings.SplitSeq(c.faults, ",") {
		name, interval, _ := strings.Cut(fault, "/")
		mean, err := time.ParseDuration(interval)
		if err != nil || mean <= 0 || !slices.Contains(sim.FaultNames(), name) {
			return usagef("--faults: got %q, want a name from 'katasim faults' and an interval, as in kill/2s", fault)
		}
		p.Faults = append(p.Faults, sim.Fault{Name: name, Mean: mean})
	}
	return nil
}

func (c *planChanges) replaceLoads(p *sim.Plan) error {
	switch c.loads {
	case "":
	case "none":
		p.Options.Loads = []string{}
	default:
		p.Options.Loads = strings.Split(c.loads, ",")
	}
	for _, name := range p.Options.Loads {
		if !slices.Contains(sim.LoadNames(), name) {
			return usagef("no load is named %q: the names are %v", name, sim.LoadNames())
		}
	}
	return nil
}

// flags returns the flags that make the changes.
func (c *planChanges) flags() string {
	var b strings.Builder
	if c.faults != "" {
		fmt.Fprintf(&b, " --faults %s", c.faults)
	}
	if c.loads != "" {
		fmt.Fprintf(&b, " --loads %s", c.loads)
	}
	if c.without != "" {
		fmt.Fprintf(&b, " --without %s", c.without)
	}
	if c.clients > 0 {
		fmt.Fprintf(&b, " --clients %d", c.clients)
	}
	if c.safety > 0 {
		fmt.Fprintf(&b, " --safety %v", c.safety)
	}
	if !c.severed {
		b.WriteString(" --severed=false")
	}
	if c.pebble != "" {
		fmt.Fprintf(&b, " --pebble %s", c.pebble)
	}
	if c.moves != "" {
		fmt.Fprintf(&b, " --moves %s", c.moves)
	}
	if c.contend {
		b.WriteString(" --contend")
	}
	if c.grow {
		b.WriteString(" --grow")
	}
	if c.disks {
		b.WriteString(" --disks")
	}
	if c.search {
		b.WriteString(" --search")
	}
	return b.String()
}

// parse parses flags and exactly the named positional arguments, in any order.
func parse(flags *flag.FlagSet, args []string, stdout io.Writer, names ...string) ([]string, error) {
	flags.SetOutput(io.Discard)
	var given []string
	for len(args) > 0 {
		if err := flags.Parse(args); err != nil {
			if errors.Is(err, flag.ErrHelp) {
				flags.SetOutput(stdout)
				fmt.Fprintf(stdout, "Flags of katasim %s:\n", flags.Name())
				flags.PrintDefaults()
			}
			return nil, usageError{err}
		}
		if args = flags.Args(); len(args) > 0 { // flags may follow a positional argument
			given, args = append(given, args[0]), args[1:]
		}
	}
	if len(given) != len(names) {
		return nil, usagef("want %s, got %d arguments", strings.Join(append(names, "flags"), ", "), len(given))
	}
	return given, nil
}

// parseWithSeed parses flags and one seed.
func parseWithSeed(flags *flag.FlagSet, args []string, stdout io.Writer) (uint64, error) {
	given, err := parse(flags, args, stdout, "SEED")
	if err != nil {
		return 0, err
	}
	return parseSeed(given[0])
}

func parseSeed(text string) (uint64, error) {
	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0, usagef("the seed %q is not a decimal uint64", text)
	}
	return seed, nil
}
