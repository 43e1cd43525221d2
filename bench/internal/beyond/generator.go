package beyond

import (
	"encoding/binary"
	"math"
	"math/rand/v2"
	"strconv"
	"sync/atomic"
)

const (
	keyPrefix = "k:"
	keyDigits = 11 // hexadecimal

	// keyScrambler is odd, so that multiplying by it permutes the keys: consecutive numbers are far apart on disk.
	keyScrambler = 0x9e3779b97f5

	hexDigits = "0123456789abcdef"
)

// keySpace is what the connections of a trial share.
type keySpace struct {
	keys       int64
	ttlSeconds int64 // of expiring keys
	next       atomic.Int64
}

// generator encodes the commands of one connection. It does not allocate once its buffer has grown, because it shares
// the CPUs with the server.
type generator struct {
	space  *keySpace
	random *rand.Rand

	buf           []byte
	commands      int  // in buf
	writing       bool // the current command is a write
	argumentBytes int64
}

func newGenerator(space *keySpace, seed, stream uint64) *generator {
	return &generator{space: space, random: rand.New(rand.NewPCG(seed, stream))}
}

// reset empties the buffer for the next pipeline.
func (g *generator) reset() { g.buf, g.commands = g.buf[:0], 0 }

// nextKey returns a key that no connection has written yet.
func (g *generator) nextKey() int64 { return g.space.next.Add(1) - 1 }

func (g *generator) uniformKey() int64 { return g.random.Int64N(g.space.keys) }

// skewedKey approximates a Zipf distribution with exponent 1: the logarithm of the rank is uniform.
func (g *generator) skewedKey() int64 {
	rank := int64(math.Exp(g.random.Float64() * math.Log(float64(g.space.keys+1))))
	return min(rank, g.space.keys) - 1
}

// read begins a command that only reads. The caller adds that many arguments.
func (g *generator) read(name string, arguments int) *generator {
	g.commands++
	g.writing = false
	g.header('*', 1+arguments)
	return g.text(name)
}

// write is like read, and counts the arguments in argumentBytes.
func (g *generator) write(name string, arguments int) *generator {
	g.read(name, arguments)
	g.writing = true
	return g
}

func (g *generator) text(s string) *generator {
	g.header('$', len(s))
	g.buf = append(g.buf, s...)
	return g.endArgument(len(s))
}

func (g *generator) number(n int64) *generator {
	var space [20]byte
	return g.text(string(strconv.AppendInt(space[:0], n, 10)))
}

func (g *generator) key(number int64) *generator {
	g.header('$', len(keyPrefix)+keyDigits)
	g.buf = append(g.buf, keyPrefix...)
	scrambled := uint64(number) * keyScrambler
	for digit := keyDigits - 1; digit >= 0; digit-- {
		g.buf = append(g.buf, hexDigits[scrambled>>(4*digit)&0xf])
	}
	return g.endArgument(len(keyPrefix) + keyDigits)
}

func (g *generator) field(number int) *generator {
	name := [...]byte{'f', 'i', 'e', 'l', 'd', ':', '0' + byte(number/10), '0' + byte(number%10)}
	return g.text(string(name[:]))
}

func (g *generator) anyField() *generator { return g.field(g.random.IntN(hashFields)) }

// hex adds a value of random hexadecimal digits. Each digit has four new random bits, so values share nothing that a
// compressor could find.
func (g *generator) hex(size int) *generator {
	g.header('$', size)
	end := len(g.buf) + size
	for len(g.buf) < end {
		bits := g.random.Uint64()
		g.buf = binary.LittleEndian.AppendUint64(g.buf, eightDigits(bits))
		g.buf = binary.LittleEndian.AppendUint64(g.buf, eightDigits(bits>>4))
	}
	g.buf = g.buf[:end]
	return g.endArgument(size)
}

// eightDigits replaces each byte with the hexadecimal digit of its low four bits.
func eightDigits(bits uint64) uint64 {
	const ones = 0x0101010101010101
	nibbles := bits & (0xf * ones)
	letters := (nibbles + 6*ones) >> 4 & ones // 1 where the nibble exceeds 9
	return nibbles + '0'*ones + letters*('a'-'0'-10)
}

func (g *generator) header(kind byte, length int) {
	g.buf = append(g.buf, kind)
	g.buf = strconv.AppendInt(g.buf, int64(length), 10)
	g.buf = append(g.buf, "\r\n"...)
}

func (g *generator) endArgument(size int) *generator {
	g.buf = append(g.buf, "\r\n"...)
	if g.writing {
		g.argumentBytes += int64(size)
	}
	return g
}
