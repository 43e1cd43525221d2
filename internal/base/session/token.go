package session

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/codec"
)

// A token is the text, in base64 for URLs without padding, of
//
//	+---------+----------+---------+-------+-------+----------------+----------+
//	| version | cluster  | dropped | epoch | count | (shard index)* | checksum |
//	| 1       | 8, LE    | 1       | uvar  | uvar  | uvar uvar      | 4, LE    |
//	+---------+----------+---------+-------+-------+----------------+----------+
//
// with the shard that was used last first. The checksum is the CRC32C (Castagnoli) of everything before it. It detects
// tokens that were cut or changed by accident, but not forged ones. A forged token only delays its own client: its
// reads wait for an index that does not exist, until the leader answers them.
const (
	tokenVersion  = 1
	headBytes     = 1 + 8
	checksumBytes = 4
	// maxTokenBytes is the size of a token with the largest possible numbers.
	maxTokenBytes = headBytes + 1 + 2*binary.MaxVarintLen64 + MaxEntries*2*binary.MaxVarintLen64 + checksumBytes
)

var (
	tokenText  = base64.RawURLEncoding.Strict()
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

// Token encodes the session as opaque text. A client presents it on another connection or node of the same cluster to
// keep its read-your-writes and monotonic-read guarantees.
func (s *Session) Token(cluster katakv.ClusterID) string {
	b := binary.LittleEndian.AppendUint64([]byte{tokenVersion}, uint64(cluster))
	dropped := byte(0)
	if s.dropped {
		dropped = 1
	}
	b = binary.AppendUvarint(append(b, dropped), uint64(s.epoch))
	b = binary.AppendUvarint(b, uint64(len(s.seen)))
	for _, e := range s.seen {
		b = binary.AppendUvarint(b, uint64(e.shard))
		b = binary.AppendUvarint(b, uint64(e.index))
	}
	return seal(b)
}

// seal appends a checksum to an encoded token or position, and returns the result in base64.
func seal(b []byte) string {
	return tokenText.EncodeToString(binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli)))
}

// unseal reverses [seal]: it decodes the base64 of a token or position, verifies the version byte and the checksum, and
// returns the bytes without the checksum. On failure, problem is a phrase for an error message.
func unseal(text []byte, version byte) (b []byte, problem string) {
	b, err := tokenText.DecodeString(string(text))
	switch {
	case err != nil, bytes.ContainsAny(text, "\r\n"): // the decoder ignores line breaks
		return nil, "is truncated or malformed"
	case len(b) < headBytes+checksumBytes:
		return nil, "is truncated"
	case b[0] != version:
		return nil, fmt.Sprintf("is of version %d, this node reads version %d", b[0], version)
	}
	body := b[:len(b)-checksumBytes]
	if crc32.Checksum(body, castagnoli) != binary.LittleEndian.Uint32(b[len(body):]) {
		return nil, "is truncated or corrupt (checksum mismatch)"
	}
	return body, ""
}

// Parse decodes a session token that a client presents. It rejects a token of another cluster, whose log indexes mean
// nothing here. Its errors have CodeInvalid, and say what to do.
func Parse(token []byte, cluster katakv.ClusterID) (*Session, *katakv.Error) {
	if len(token) > tokenText.EncodedLen(maxTokenBytes) {
		return nil, tokenError("is too long")
	}
	body, problem := unseal(token, tokenVersion)
	if problem != "" {
		return nil, tokenError("%s", problem)
	}
	if id := katakv.ClusterID(binary.LittleEndian.Uint64(body[1:])); id != cluster {
		return nil, tokenError("belongs to cluster %v, this is cluster %v", id, cluster)
	}
	s, ok := parseBody(body[headBytes:])
	if !ok {
		return nil, tokenError("has invalid contents")
	}
	return s, nil
}

func tokenError(format string, args ...any) *katakv.Error {
	return katakv.Errorf(katakv.CodeInvalid, "the session token %s: "+
		"get a new one with KATA SESSION, or from the HTTP response to a request without one",
		fmt.Sprintf(format, args...))
}

// parseBody decodes the part of a session token between the cluster id and the checksum: the dropped flag, the epoch,
// and the index seen of each shard. It returns false for anything that [Session.Token] cannot have written, such as a
// repeated shard or trailing bytes.
func parseBody(b []byte) (*Session, bool) {
	if len(b) == 0 || b[0] > 1 {
		return nil, false
	}
	s := &Session{dropped: b[0] == 1}
	d := &codec.Decoder{Data: b[1:]}
	s.epoch = katakv.Epoch(canonicalUvarint(d))
	count := canonicalUvarint(d)
	if count > MaxEntries {
		return nil, false
	}
	for range count {
		e := entry{katakv.ShardID(canonicalUvarint(d)), katakv.Index(canonicalUvarint(d))}
		if s.find(e.shard) >= 0 {
			return nil, false
		}
		s.seen = append(s.seen, e)
	}
	return s, !d.Failed && len(d.Data) == 0
}

// canonicalUvarint reads a uvarint, and fails d unless it has the shortest form, so that each session has exactly one
// token. A longer form ends with a zero byte.
func canonicalUvarint(d *codec.Decoder) uint64 {
	data := d.Data
	n := d.Uint64()
	if size := len(data) - len(d.Data); size > 1 && data[size-1] == 0 {
		d.Fail()
		return 0
	}
	return n
}

// ClusterOf returns the cluster id in a session token. Clients use it to learn which cluster a node belongs to. It does
// not check the rest of the token: see [Parse].
func ClusterOf(token []byte) (katakv.ClusterID, error) {
	if len(token) > tokenText.EncodedLen(maxTokenBytes) {
		return 0, tokenError("is too long")
	}
	b, err := tokenText.DecodeString(string(token))
	if err != nil || len(b) < headBytes+checksumBytes {
		return 0, tokenError("is truncated or malformed")
	}
	return katakv.ClusterID(binary.LittleEndian.Uint64(b[1:])), nil
}
