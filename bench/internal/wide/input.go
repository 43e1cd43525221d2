package wide

import (
	"crypto/sha1" //nolint:gosec // EVALSHA names a script by it
	"fmt"
	"maps"
	"os"
	"strconv"
	"strings"
)

// input is the size of a row's data and commands.
type input struct {
	name string
	// keys is the number of collections, and elements the size of each. A command names so many of them as batch.
	keys, elements, batch int
	stringBytes           int
	// depth is the number of operations in a pipeline.
	depth int
	// between follows each operation.
	between string
}

// inputs returns the small, the mixed and the large input. scale multiplies their sizes.
func inputs(scale float64) (small, mixed, large input) {
	scaled := func(n float64) int { return max(int(n*scale), 1) }
	small = input{name: "small", keys: 50, elements: scaled(20), batch: 1, stringBytes: scaled(100), depth: 25}
	mixed = small
	mixed.name, mixed.between = "mixed", "SET $d:other $v; GET $d:another"
	large = input{
		name: "large", keys: 1, elements: scaled(10_000), batch: scaled(200), stringBytes: scaled(200_000), depth: 2,
	}
	return small, mixed, large
}

const (
	luaSource = "return redis.call('GET', KEYS[1])"
	library   = "#!lua name=wide\nredis.register_function{function_name='get', flags={'no-writes'}, " +
		"callback=function(keys) return redis.call('GET', keys[1]) end}"
)

// constants are variables of scripts whose values have spaces, or are long.
var constants = map[string]string{
	"$": "$", "lua": luaSource, "library": library,
	"sha":  fmt.Sprintf("%x", sha1.Sum([]byte(luaSource))), //nolint:gosec // see the import
	"loop": "local sum = 0 for i = 1, 100 * ARGV[1] do sum = sum + i * i % 7 end return sum",
	"v":    "a value of some bytes", "w": strings.Repeat("wide value", 10), "never": "4000000000",
}

// place is where in the data an operation works.
//
// Scripts are commands separated by semicolons. Words in angle brackets are repeated for each element, and so is a
// whole command in them. Variables begin with a dollar sign:
//
//	$a $b    keys with the data of the row's fixture
//	$c $d    keys of the connection's own
//	$i $m    the number and the name of an element; $x is its longitude
//	$j $l    the number and the name of the last element that the command names
//	$n       how many it names, and $radius a distance in meters that contains about so many
//	$size    the number of elements in a key
//	$s       a string of the input's size
//	$dump    the serialized value of $a
//	$p       the prefix of all keys
type place struct {
	input
	prefix string
	// key and connection select the keys, and first the element at which a list begins. Elements count from one.
	key, connection, first int
	dump                   string
}

// commands returns the arguments of each command of a script.
func (p *place) commands(script string) (commands [][]string) {
	variables := p.variables()
	expand := func(text string, from, count int) (args []string) {
		for i := from; i < from+count; i++ {
			variables["i"], variables["m"] = strconv.Itoa(i), member(i)
			variables["x"] = strconv.FormatFloat(float64(i%100_000)/1000, 'f', 3, 64)
			for word := range strings.FieldsSeq(text) {
				args = append(args, os.Expand(word, func(name string) string { return variables[name] }))
			}
		}
		return args
	}
	for line := range strings.SplitSeq(script, "; ") {
		head, rest, hasList := strings.Cut(line, "<")
		repeated, tail, _ := strings.Cut(rest, ">")
		switch {
		case line == "":
		case !hasList:
			commands = append(commands, expand(line, p.first, 1))
		case head == "":
			for i := range p.batch {
				commands = append(commands, expand(repeated, p.first+i, 1))
			}
		default:
			args := append(expand(head, p.first, 1), expand(repeated, p.first, p.batch)...)
			commands = append(commands, append(args, expand(tail, p.first, 1)...))
		}
	}
	return commands
}

func (p *place) variables() map[string]string {
	const metersPerElement = 44
	last := p.first + p.batch - 1
	shared, own := fmt.Sprint(p.prefix, p.key), fmt.Sprint(p.prefix, p.key, ":", p.connection)
	variables := map[string]string{
		"p": p.prefix, "a": shared + ":a", "b": shared + ":b", "c": own + ":c", "d": own + ":d",
		"j": strconv.Itoa(last), "l": member(last), "n": strconv.Itoa(p.batch), "size": strconv.Itoa(p.elements),
		"radius": strconv.Itoa(p.batch * metersPerElement), "dump": p.dump,
		"s": strings.Repeat("0123456789", p.stringBytes/10+1)[:p.stringBytes],
	}
	maps.Copy(variables, constants)
	return variables
}

// member returns the name of an element. Names have the order of their numbers.
func member(i int) string { return fmt.Sprintf("member:%07d", i) }
