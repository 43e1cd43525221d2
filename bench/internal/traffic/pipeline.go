package traffic

import (
	"encoding/binary"
	"math/rand/v2"
	"strconv"
)

const (
	keyPrefix = "k:"
	keyDigits = 11 // hexadecimal

	// keyScrambler is odd, so that multiplying by it permutes the keys: consecutive numbers are far apart on disk.
	keyScrambler = 0x9e3779b97f5

	hexDigits = "0123456789abcdef"
)

// Pipeline encodes the commands of one connection. It does not allocate once its buffer has grown, because it shares
// the CPUs with the server.
type Pipeline struct {
	// Random is the source of values.
	Random *rand.Rand
	// Commands counts those since the last Reset.
	Commands int
	// ArgumentBytes is the size of the arguments of all writes.
	ArgumentBytes int64

	buf     []byte
	writing bool // the current command is a write
}

// NewPipeline returns an empty pipeline with a seeded source of values.
func NewPipeline(seed, stream uint64) *Pipeline {
	return &Pipeline{Random: rand.New(rand.NewPCG(seed, stream))}
}

// Reset removes the commands.
func (p *Pipeline) Reset() { p.buf, p.Commands = p.buf[:0], 0 }

// Read begins a command that only reads. The caller adds that many arguments.
func (p *Pipeline) Read(name string, arguments int) *Pipeline {
	p.Commands++
	p.writing = false
	p.header('*', 1+arguments)
	return p.Text(name)
}

// Write is like Read, and counts the arguments in ArgumentBytes.
func (p *Pipeline) Write(name string, arguments int) *Pipeline {
	p.Read(name, arguments)
	p.writing = true
	return p
}

// Text adds an argument.
func (p *Pipeline) Text(s string) *Pipeline {
	p.header('$', len(s))
	p.buf = append(p.buf, s...)
	return p.endArgument(len(s))
}

// Number adds a decimal argument.
func (p *Pipeline) Number(n int64) *Pipeline {
	var space [20]byte
	return p.Text(string(strconv.AppendInt(space[:0], n, 10)))
}

// Key adds the name of the key with a number.
func (p *Pipeline) Key(number int64) *Pipeline {
	p.header('$', len(keyPrefix)+keyDigits)
	p.buf = append(p.buf, keyPrefix...)
	scrambled := uint64(number) * keyScrambler
	for digit := keyDigits - 1; digit >= 0; digit-- {
		p.buf = append(p.buf, hexDigits[scrambled>>(4*digit)&0xf])
	}
	return p.endArgument(len(keyPrefix) + keyDigits)
}

// Field adds the name of the field with a number below 100.
func (p *Pipeline) Field(number int) *Pipeline {
	name := [...]byte{'f', 'i', 'e', 'l', 'd', ':', '0' + byte(number/10), '0' + byte(number%10)}
	return p.Text(string(name[:]))
}

// Hex adds a value of random hexadecimal digits. Each digit has four new random bits, so values share nothing that a
// compressor could find.
func (p *Pipeline) Hex(size int) *Pipeline {
	p.header('$', size)
	end := len(p.buf) + size
	for len(p.buf) < end {
		bits := p.Random.Uint64()
		p.buf = binary.LittleEndian.AppendUint64(p.buf, eightDigits(bits))
		p.buf = binary.LittleEndian.AppendUint64(p.buf, eightDigits(bits>>4))
	}
	p.buf = p.buf[:end]
	return p.endArgument(size)
}

// eightDigits replaces each byte with the hexadecimal digit of its low four bits.
func eightDigits(bits uint64) uint64 {
	const ones = 0x0101010101010101
	nibbles := bits & (0xf * ones)
	letters := (nibbles + 6*ones) >> 4 & ones // 1 where the nibble exceeds 9
	return nibbles + '0'*ones + letters*('a'-'0'-10)
}

func (p *Pipeline) header(kind byte, length int) {
	p.buf = append(p.buf, kind)
	p.buf = strconv.AppendInt(p.buf, int64(length), 10)
	p.buf = append(p.buf, "\r\n"...)
}

func (p *Pipeline) endArgument(size int) *Pipeline {
	p.buf = append(p.buf, "\r\n"...)
	if p.writing {
		p.ArgumentBytes += int64(size)
	}
	return p
}
