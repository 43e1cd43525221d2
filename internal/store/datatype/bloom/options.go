package bloom

import (
	"bytes"
	"cmp"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// maxCapacity is RedisBloom's limit for the first layer.
const maxCapacity = 1 << 30

// maxReserveArguments is RedisBloom's limit for BF.RESERVE: its name, three arguments, and both options.
const maxReserveArguments = 7

// options are the arguments of a command that may create a filter.
type options struct {
	// errorRate and capacity are zero unless they were given.
	errorRate            float64
	capacity             uint64
	expansion            uint32
	hasExpansion         bool
	nonScaling, noCreate bool
	items                [][]byte
	// lenient is set if a word is not the full name of an option, which needs [feature.LenientBloomOptions].
	lenient bool
}

// parameters completes the options with the cluster's defaults.
func (o *options) parameters(defaults placement.BloomDefaults) parameters {
	p := parameters{
		errorRate: cmp.Or(o.errorRate, defaults.ErrorRate.Value()),
		capacity:  cmp.Or(o.capacity, uint64(defaults.InitialSize.Value())),
		expansion: o.expansion, nonScaling: o.nonScaling,
	}
	if !o.hasExpansion {
		p.expansion = uint32(defaults.Expansion.Value())
	}
	return p
}

func (o *options) setErrorRate(text []byte) *katakv.Error {
	rate, ok := syntax.ParseDouble(text)
	switch {
	case !ok:
		return syntax.Invalidf("bad error rate")
	case rate <= 0 || rate >= 1:
		return syntax.Invalidf("error rate must be in the range (0.000000, 1.000000)")
	}
	o.errorRate = rate
	return nil
}

func (o *options) setCapacity(text []byte) *katakv.Error {
	capacity, ok := syntax.ParseInt(text)
	switch {
	case !ok:
		return syntax.Invalidf("bad capacity")
	case capacity < 1 || capacity > maxCapacity:
		return syntax.Invalidf("capacity must be in the range [1, %d]", maxCapacity)
	}
	o.capacity = uint64(capacity)
	return nil
}

func (o *options) setExpansion(text []byte) *katakv.Error {
	expansion, ok := syntax.ParseInt(text)
	switch {
	case !ok:
		return syntax.Invalidf("bad expansion")
	case expansion < 0 || expansion > placement.MaxBloomExpansion:
		return syntax.Invalidf("expansion must be in the range [0, %d]", placement.MaxBloomExpansion)
	}
	o.expansion, o.hasExpansion = uint32(expansion), true
	return nil
}

// levelOf returns the [command.Spec.OptionsFeatureLevel] of a command with this parser.
func levelOf(parse func([][]byte) (options, *katakv.Error)) func([][]byte) katakv.FeatureLevel {
	return func(args [][]byte) katakv.FeatureLevel {
		o, _ := parse(args)
		return command.LevelIf(o.lenient, feature.LenientBloomOptions)
	}
}

// checkLevel rejects options that need a higher feature level. Nothing else checks that for the commands of a script.
func (o *options) checkLevel(tx command.Tx) *katakv.Error {
	if o.lenient && tx.FeatureLevel() < feature.LenientBloomOptions {
		return command.FeatureLevelError("an unknown or abbreviated option", feature.LenientBloomOptions,
			tx.FeatureLevel())
	}
	return nil
}

// parseReserve ignores unknown words, as RedisBloom does. NRedisStack sends the expansion without its keyword.
func parseReserve(args [][]byte) (o options, err *katakv.Error) {
	if len(args) > maxReserveArguments {
		return o, syntax.Invalidf("wrong number of arguments for 'bf.reserve' command")
	}
	err = cmp.Or(o.setErrorRate(args[2]), o.setCapacity(args[3]))
	for i := 4; i < len(args) && err == nil; i++ {
		switch {
		case syntax.EqualFold(args[i], "nonscaling"):
			o.nonScaling = true
		case !syntax.EqualFold(args[i], "expansion"), o.hasExpansion:
			o.lenient = true
		case i+1 == len(args):
			err = syntax.Invalidf("no expansion")
		default:
			i++
			err = o.setExpansion(args[i])
		}
	}
	if err == nil && o.nonScaling && o.expansion > 0 {
		err = syntax.Invalidf("Nonscaling filters cannot expand")
	}
	return o, err
}

// insertOption returns the option of BF.INSERT for which a word stands, or "" if there is none. RedisBloom looks only
// at the letters that tell the options apart.
func insertOption(word []byte) string {
	var letters [3]byte
	copy(letters[:], bytes.ToLower(word[:min(len(word), len(letters))]))
	switch {
	case letters[0] == 'i':
		return "items"
	case letters[0] == 'c':
		return "capacity"
	case letters[0] == 'e' && letters[1] == 'r':
		return "error"
	case letters[0] == 'e':
		return "expansion"
	case letters[0] == 'n' && letters[2] == 'c':
		return "nocreate"
	case letters[0] == 'n':
		return "nonscaling"
	}
	return ""
}

func parseInsert(args [][]byte) (o options, err *katakv.Error) {
	for i := 2; i < len(args)-1; i++ {
		option, next := insertOption(args[i]), args[i+1]
		o.lenient = o.lenient || !syntax.EqualFold(args[i], option)
		switch option {
		case "items":
			o.items = args[i+1:]
			return o, nil
		case "nocreate":
			o.noCreate = true
		case "nonscaling":
			o.nonScaling = true
		case "error":
			err = reworded(o.setErrorRate(next), "Bad error rate")
			i++
		case "capacity":
			err = reworded(o.setCapacity(next), "Bad capacity")
			i++
		case "expansion":
			err = reworded(o.setExpansion(next), "Bad expansion")
			i++
		default:
			err = syntax.Invalidf("Unknown argument received")
		}
		if err != nil {
			return o, err
		}
	}
	return o, syntax.Invalidf("wrong number of arguments for 'bf.insert' command")
}

// reworded replaces an error, unless it is nil, by the one that BF.INSERT has for it.
func reworded(err *katakv.Error, message string) *katakv.Error {
	if err == nil {
		return nil
	}
	return syntax.Invalidf("%s", message)
}
