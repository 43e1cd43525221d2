package main

import (
	"context"
	"fmt"
	"io"

	"github.com/katakv/katakv/internal/testbed/sim"
)

// effects describe what each kind of fault does to the simulated cluster. Each injected fault also ends by itself,
// except those that lose a disk.
var effects = map[string]string{
	"kill":               "the process dies; what it wrote stays, synced or not",
	"power":              "of what was not synced only a random part stays, down to the byte",
	"crash-at-sync":      "power is lost in the middle of the next sync, or just after it, before anybody heard of it",
	"crash-loop":         "a node starts and loses its power, a few times",
	"power-of-all":       "every node loses its power at once",
	"pause":              "a node is suspended for up to 6 s, sometimes 20 s, while its clock goes on",
	"slow-processor":     "each pass of the core begins late",
	"pauses-then-freeze": "a node is paused briefly, twice, and then another one freezes",
	"frozen-in-turn":     "nodes freeze one after the other for seconds, and then catch up",
	"clock-leap":         "the wall clocks of a majority are wrong alike for some seconds, by up to a year",
	"stale-boot":         "after a week without power, all machines boot with their old time, until NTP corrects it",
	"clock": "the monotonic clock runs fast or slow and may jump, " +
		"within what leases assume where there are leases; the wall clock is up to an hour wrong",
	"terminate":         "an orderly stop: leadership is handed over first",
	"nearly-full-disk":  "the disk of a node, or of all, has little room left for a while",
	"move-address":      "a node announces another address, which changes the cluster map",
	"partition":         "the nodes are cut into two groups",
	"isolate":           "a node is cut off from all others",
	"cut-pair":          "two nodes do not hear each other",
	"cut-one-way":       "a node does not hear another, which hears it",
	"lag":               "a node hears everybody up to 3 s late",
	"deaf":              "a node hears nobody, and everybody hears it",
	"mute":              "nobody hears a node, which hears everybody",
	"flap":              "a link is cut and mended many times",
	"reset":             "connections break: what was on its way is lost",
	"loss":              "up to 30 % of messages are lost",
	"duplicates":        "up to 10 % of messages come twice",
	"delays":            "up to 30 % of messages take up to 10 s",
	"corrupt-snapshots": "up to half of the chunks of snapshots arrive with a flipped bit or without their end",
	"slow-disk":         "syncs take up to 300 ms",
	"stalled-disk":      "no sync ends for up to 5 s",
	"full-disk":         "writes to the log fail for lack of space; the node stops and comes back when there is some",
	"failing-disk":      "syncs of the log fail and lose what they should have written: the node is lost for good",
	"corrupt-log":       "a bit of what is durable in the log flips while the node is down",
	"damaged-state":     "a bit of one record of one replica flips, and no checksum notices: for audits to find",
	"crash-in-indexer":  "with --search: power is lost just before or after the indexer syncs a file",
	"corrupt-index":     "with --search: a file of an index is damaged or deleted while the node is down",
}

// listFaults prints the kinds of fault that a plan can have.
func listFaults(_ context.Context, _ []string, stdout, _ io.Writer) error {
	for _, name := range sim.FaultNames() {
		fmt.Fprintf(stdout, "%-18s %s\n", name, effects[name])
	}
	return nil
}
