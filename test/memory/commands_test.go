package memory

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/commandtest"
)

// fills are the sources of the commands of each group. NAME:0 is the key on which those work.
var fills = map[command.Group]string{
	command.GroupString:      "SET NAME:0 VALUE",
	command.GroupBitmap:      "SET NAME:0 VALUE",
	command.GroupHyperLogLog: "PFADD NAME:0 <@VALUE>",
	command.GroupHash:        "HSET NAME:0 <@VALUE VALUE>",
	command.GroupSet:         "SADD NAME:0 <@VALUE>",
	command.GroupList:        "RPUSH NAME:0 <@VALUE>",
	command.GroupSortedSet:   "ZADD NAME:0 <0 @VALUE>",
	command.GroupGeo:         "GEOADD NAME:0 <13.@ 38 @VALUE>",
	command.GroupStream:      "XGROUP CREATE NAME:0 group 0 MKSTREAM; XADD NAME:0 * @ VALUE",
	command.GroupJSON:        `JSON.SET NAME:0 $ [[<"VALUE",>1],"VALUE"]`,
	command.GroupBloom:       "BF.MADD NAME:0 <@VALUE>",
	command.GroupSearch: "FT.CREATE index PREFIX 1 doc: SCHEMA t TEXT n NUMERIC SORTABLE g TAG " +
		"v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2; HSET doc:#:@ t VALUE n @ g tag@ v 12345678",
}

// arguments has what stands for the names in syntax texts, so that a command reads or writes as much as it can. Any other
// name stands for 1.
var arguments = map[string]string{
	"key": "NAME:@", "key1": "NAME:0", "key2": "NAME:0", "source": "NAME:0", "sourcekey": "NAME:@",
	"destination": "NAME:copy", "destkey": "NAME:copy", "newkey": "NAME:copy",
	"field": "@VALUE", "member": "@VALUE", "element": "@VALUE", "item": "@VALUE", "pivot": "@VALUE",
	"value": "VALUE", "arg": "@VALUE", "count": "NUMBER", "offset": "NUMBER", "capacity": "NUMBER",
	"start": "0", "stop": "-1", "end": "-1", "min": "-inf", "max": "+inf", "cursor": "0", "ttl": "0", "id": "0",
	"longitude": "13", "latitude": "38", "radius": "1000000", "width": "1000000", "height": "1000000",
	"pattern": "*", "query": "*", "path": "$..*", "group": "group", "encoding": "u8", "error_rate": "0.01",
	"script": "return{redis.call('DUMP',KEYS[1]),ARGV}",
}

// groupArguments take precedence over arguments.
var groupArguments = map[command.Group]map[string]string{
	command.GroupJSON:   {"value": `"VALUE"`},
	command.GroupStream: {"start": "-", "end": "+"},
	command.GroupSearch: {"index": "index", "field": "g", "offset": "0"},
}

// dataCommands returns the commands of the table that work on data. MIGRATE would connect to another server.
func dataCommands() (specs []*command.Spec) {
	for _, container := range command.All() {
		for _, s := range append([]*command.Spec{container}, container.Subcommands...) {
			onData := s.Flags&(command.SpecWrite|command.SpecReadOnly|command.SpecScript) != 0
			if onData && s.Refusal == "" && s.Name != "migrate" {
				specs = append(specs, s)
			}
		}
	}
	return specs
}

// drawCommand returns a script with a random command of the table, and its source.
func drawCommand(rng *rand.Rand) string {
	s := pick(rng, dataCommands())
	group := s.Group
	if fills[group] == "" { // the command takes keys of any type
		group = pick(rng, slices.Sorted(maps.Keys(fills)))
	}
	d := drawing{rng: rng, group: s.Group, words: strings.Split(s.FullName(), "|")}
	d.add(commandtest.ParseSyntax(s.Syntax))
	script := fills[group] + sourceMark + strings.Join(d.words, " ")
	name := pick(rng, []string{"{" + string(group) + "}#", string(group) + "#"}) // in one slot, or in any
	return strings.ReplaceAll(script, "NAME", name)
}

// drawing is a command whose arguments are being drawn.
type drawing struct {
	rng   *rand.Rand
	group command.Group
	words []string
	// hasList is set once some arguments are repeated for each element. A script allows one such list in a command.
	hasList bool
}

// add draws one of the choices of a syntax text. A third of the options are given.
func (d *drawing) add(choices [][]commandtest.Term) {
	terms := pick(d.rng, choices)
	for i, term := range terms {
		switch {
		case term.Word != "":
			d.words = append(d.words, strings.ReplaceAll(d.argument(term.Word), "@", "0"))
		case term.Repeats:
			d.addList(terms[:i], term.Choices[0])
		case !term.Optional || d.rng.IntN(3) == 0:
			d.add(term.Choices)
		}
	}
}

// addList adds the repeated terms of "numfields field [field ...]", in place of their first occurrence. before are the
// earlier terms.
func (d *drawing) addList(before, repeated []commandtest.Term) {
	var list []string
	for _, term := range repeated {
		list = append(list, d.argument(term.Word))
	}
	text := strings.Join(list, " ")
	if d.hasList || !strings.Contains(text, "@") {
		return
	}
	d.hasList = true
	first := len(before) - len(repeated)
	if first >= 0 && before[first].Word == repeated[0].Word {
		d.words = d.words[:len(d.words)-len(repeated)]
		if first > 0 && strings.HasPrefix(before[first-1].Word, "num") {
			d.words[len(d.words)-1] = "NUMBER"
		}
	}
	d.words = append(d.words, "<"+text+">")
}

// argument returns what stands for a word of a syntax text. One in capitals stands for itself.
func (d *drawing) argument(word string) string {
	if word == strings.ToUpper(word) {
		return word
	}
	return cmp.Or(groupArguments[d.group][word], arguments[word], "1")
}
