package archive

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"sync"

	"github.com/klauspost/compress/zstd"

	"github.com/katakv/katakv"
)

// Every object has this form. Integers are big endian:
//
//	+--------+---------+---------------+-------------------+--------------------------------------+
//	| "kata" | version | flags         | body              | CRC-32C of the name and all before   |
//	| 4 B    | 1 B     | 1: encrypted  | zstd, see below   | u32                                  |
//	+--------+---------+---------------+-------------------+--------------------------------------+
//
// An encrypted body begins with a salt of 32 bytes. The rest is the compressed body in AES-256-GCM, with a nonce of
// zeros, under the key that HKDF-SHA-256 derives from the archive's key, the salt and "katakv archive object". Name and
// header are the additional data. The name is the one below the cluster's id.
const (
	magic         = "kata"
	objectVersion = 1
	flagEncrypted = 1
	headerBytes   = len(magic) + 2
	sumBytes      = 4

	// MaxBodyBytes bounds the decompressed body of an object. The largest log entry may be added to an object that is
	// almost full.
	MaxBodyBytes = katakv.MaxEntryBytes + 64<<20
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	errDamaged = errors.New("it is damaged")
)

// compressor and decompressor keep memory between calls, and may be used by several goroutines.
var (
	compressor = sync.OnceValue(func() *zstd.Encoder {
		e, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
			zstd.WithEncoderCRC(false), zstd.WithLowerEncoderMem(true))
		if err != nil {
			panic(err) // the options are constants
		}
		return e
	})
	decompressor = sync.OnceValue(func() *zstd.Decoder {
		d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(2), zstd.WithDecoderMaxMemory(uint64(MaxBodyBytes)))
		if err != nil {
			panic(err) // the options are constants
		}
		return d
	})
)

// seal encodes a body as an archive object: a header, the compressed body, encrypted if keys is not nil, and a
// checksum. Both the checksum and the encryption cover the name, so an object is rejected under any other name.
func seal(name string, body []byte, keys *Keys) ([]byte, error) {
	if len(body) > MaxBodyBytes {
		return nil, fmt.Errorf("%s: %d bytes exceed the limit of %d", name, len(body), MaxBodyBytes)
	}
	object := append(make([]byte, 0, len(body)/2+128), magic...)
	object = append(object, objectVersion, 0)
	if keys == nil {
		object = compressor().EncodeAll(body, object)
	} else {
		object[headerBytes-1] = flagEncrypted
		var err error
		packed := compressor().EncodeAll(body, nil)
		if object, err = keys.encrypt(object, packed, additionalData(object, name)); err != nil {
			return nil, fmt.Errorf("encrypt %s: %w", name, err)
		}
	}
	return appendSum(name, object), nil
}

func appendSum(name string, object []byte) []byte {
	return binary.BigEndian.AppendUint32(object, sum(name, object))
}

// open checks an object and returns its body.
func open(name string, object []byte, keys *Keys) ([]byte, error) {
	body, err := openBody(name, object, keys)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return body, nil
}

// openBody reverses [seal]: it verifies an archive object's checksum and header, and decrypts and decompresses the
// body. With keys, it rejects an unencrypted object unless the key file allows those. Otherwise anyone who can write to
// the store could plant forged data.
func openBody(name string, object []byte, keys *Keys) ([]byte, error) {
	end := len(object) - sumBytes
	if end < headerBytes || string(object[:len(magic)]) != magic ||
		binary.BigEndian.Uint32(object[end:]) != sum(name, object[:end]) {
		return nil, errDamaged
	}
	version, flags, packed := object[len(magic)], object[headerBytes-1], object[headerBytes:end]
	if version != objectVersion || flags&^flagEncrypted != 0 {
		return nil, fmt.Errorf("unsupported version %d or flags %#x: read it with a newer release",
			version, flags)
	}
	switch {
	case flags&flagEncrypted == 0:
		if keys != nil && !keys.plain {
			return nil, fmt.Errorf("it is not encrypted: "+
				"if it was written before encryption was enabled, add a line %q to archive-key-file", wordPlain)
		}
	case keys == nil:
		return nil, errors.New("it is encrypted: set archive-key-file")
	default:
		var err error
		if packed, err = keys.decrypt(packed, additionalData(object, name)); err != nil {
			return nil, err
		}
	}
	body, err := decompressor().DecodeAll(packed, nil)
	if err != nil {
		return nil, fmt.Errorf("decompress: %w", err)
	}
	return body, nil
}

// sum returns the checksum of an object's name and content.
func sum(name string, content []byte) uint32 {
	return crc32.Update(crc32.Checksum([]byte(name), castagnoli), castagnoli, content)
}

// additionalData returns the additional data that AES-GCM authenticates with an encrypted body: the object's header and
// name.
func additionalData(object []byte, name string) []byte {
	return append(slices.Clone(object[:headerBytes]), name...)
}
