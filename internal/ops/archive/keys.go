package archive

import (
	"bufio"
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/katakv/katakv/internal/base/textfile"
)

const (
	keyBytes = 32
	// saltBytes makes two equal salts impossible in practice, however many objects there are.
	saltBytes = 32
	// maxKeys is how many keys are tried for an object: enough for one a year.
	maxKeys = 32
)

// Keys encrypt and decrypt the objects of an archive. Nil stands for no encryption.
type Keys struct {
	// keys are of AES-256. The first one encrypts; the others are from before it.
	keys [][]byte
	// plain accepts objects that are not encrypted. Otherwise whoever can write to the store could plant some.
	plain bool
}

// wordPlain is the line of a file of keys that stands for no encryption.
const wordPlain = "plain"

// ReadKeys reads a file of keys, one a line with 64 hexadecimal digits, as `openssl rand -hex 32` writes them. New
// objects are encrypted with the first one. The word "plain" in a line of its own allows reading objects from before
// there was a key. Empty lines and lines that begin with # are skipped.
func ReadKeys(path string) (*Keys, error) {
	data, err := textfile.Read(path)
	if err != nil {
		return nil, fmt.Errorf("read the archive's encryption keys: %w", err)
	}
	k, err := parseKeys(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return k, nil
}

// parseKeys parses a file of archive encryption keys, in the format that [ReadKeys] describes. Errors name a bad line
// by its number only, since its text may be secret.
func parseKeys(data []byte) (*Keys, error) {
	k := &Keys{}
	lines := bufio.NewScanner(bytes.NewReader(data))
	for number := 1; lines.Scan(); number++ {
		line := bytes.TrimSpace(lines.Bytes())
		if len(line) == 0 || line[0] == '#' {
			continue
		}
		if string(line) == wordPlain {
			k.plain = true
			continue
		}
		key := make([]byte, hex.DecodedLen(len(line)))
		if _, err := hex.Decode(key, line); err != nil || len(key) != keyBytes {
			return nil, fmt.Errorf("line %d is not a key of 64 hexadecimal digits: "+
				"generate one with openssl rand -hex 32",
				number)
		}
		k.keys = append(k.keys, key)
	}
	switch {
	case lines.Err() != nil:
		return nil, lines.Err()
	case len(k.keys) == 0:
		return nil, errors.New("the file has no key: generate one with openssl rand -hex 32")
	case len(k.keys) > maxKeys:
		return nil, fmt.Errorf("the file has %d keys, and the limit is %d: remove those that are no longer used",
			len(k.keys), maxKeys)
	}
	return k, nil
}

// encrypt appends a random salt and the body, encrypted with the first key, to dst. The last argument is AES-GCM's
// additional data: it is authenticated but not stored, and decryption needs the same bytes.
func (k *Keys) encrypt(dst, body, additionalData []byte) ([]byte, error) {
	salt := make([]byte, saltBytes)
	_, _ = rand.Read(salt) // never fails
	aead, nonce, err := objectCipher(k.keys[0], salt)
	if err != nil {
		return nil, err
	}
	return aead.Seal(append(dst, salt...), nonce, body, additionalData), nil
}

// decrypt reverses [Keys.encrypt] for the body of an archive object. Keys are rotated, and an object does not say which
// one it needs, so each key is tried until one authenticates the data.
func (k *Keys) decrypt(data, additionalData []byte) ([]byte, error) {
	if len(data) < saltBytes {
		return nil, errDamaged
	}
	for _, key := range k.keys {
		aead, nonce, err := objectCipher(key, data[:saltBytes])
		if err != nil {
			return nil, err
		}
		if body, err := aead.Open(nil, nonce, data[saltBytes:], additionalData); err == nil {
			return body, nil
		}
	}
	return nil, errors.New("it was encrypted with another key: add that key to archive-key-file")
}

// objectCipher returns the AES-GCM cipher and the nonce for one archive object. It derives a key for that object alone
// from the archive's key and the object's random salt. No derived key is used twice, so a nonce of zeros is safe.
func objectCipher(key, salt []byte) (aead cipher.AEAD, nonce []byte, err error) {
	own, err := hkdf.Key(sha256.New, key, salt, "katakv archive object", keyBytes)
	if err != nil {
		return nil, nil, err
	}
	block, err := aes.NewCipher(own)
	if err != nil {
		return nil, nil, err
	}
	aead, err = cipher.NewGCM(block)
	if err != nil {
		return nil, nil, err
	}
	return aead, make([]byte, aead.NonceSize()), nil
}
