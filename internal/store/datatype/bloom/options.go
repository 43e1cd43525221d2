package bloom

import (
	"cmp"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/syntax"
)

// maxCapacity is RedisBloom's limit for the first layer.
const maxCapacity = 1 << 30

// options are the arguments of a command that may create a filter.
type options struct {
	// errorRate and capacity are zero unless they were given.
	errorRate            float64
	capacity             uint64
	expansion            uint32
	hasExpansion         bool
	nonScaling, noCreate bool
	items                [][]byte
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

func parseReserve(args [][]byte) (o options, err *katakv.Error) {
	err = cmp.Or(o.setErrorRate(args[2]), o.setCapacity(args[3]))
	for i := 4; i < len(args) && err == nil; i++ {
		switch {
		case syntax.EqualFold(args[i], "nonscaling"):
			o.nonScaling = true
		case !syntax.EqualFold(args[i], "expansion"):
			err = syntax.ErrSyntax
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

func parseInsert(args [][]byte) (o options, err *katakv.Error) {
	for i := 2; i < len(args)-1; i++ {
		option, next := args[i], args[i+1]
		switch {
		case syntax.EqualFold(option, "items"):
			o.items = args[i+1:]
			return o, nil
		case syntax.EqualFold(option, "nocreate"):
			o.noCreate = true
		case syntax.EqualFold(option, "nonscaling"):
			o.nonScaling = true
		case syntax.EqualFold(option, "error"):
			err = reworded(o.setErrorRate(next), "Bad error rate")
			i++
		case syntax.EqualFold(option, "capacity"):
			err = reworded(o.setCapacity(next), "Bad capacity")
			i++
		case syntax.EqualFold(option, "expansion"):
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
