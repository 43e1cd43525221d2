package standby

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"time"

	"github.com/katakv/katakv"
)

// The paths of the primary's HTTP port. Both take a [Request] as JSON, and answer with encoded messages.
const (
	ChangesPath = "/v1/replication/changes"
	CopyPath    = "/v1/replication/copy"
)

// MaxRequestBytes is enough for a cursor for every slot.
const MaxRequestBytes = 256 * katakv.SlotCount

// Request asks a primary for the changes after some cursors, or for a base copy of one shard.
type Request struct {
	// Cluster is the primary that the standby has data of; zero accepts any.
	Cluster katakv.ClusterID `json:"cluster,string,omitempty"`
	// FeatureLevel is that of the standby.
	FeatureLevel katakv.FeatureLevel `json:"featureLevel"`
	Cursors      Cursors             `json:"cursors,omitempty"`
	// CatalogEpoch is the epoch of the last [Catalog] that the standby has applied.
	CatalogEpoch katakv.Epoch `json:"catalogEpoch,omitempty"`
	// Slot is the first slot of the shard to copy.
	Slot katakv.Slot `json:"slot,omitempty"`

	// Nodes are further plain ports to which the request may go. They are not sent.
	Nodes []string `json:"-"`
	// Denied is set by the primary, from the permissions of the user who asks.
	Denied Denied `json:"-"`
}

// Denied says what the standby's user may not read at the primary, besides keys.
type Denied struct {
	Users bool `json:"users,omitempty"`
	// Code stands for scripts and functions.
	Code bool `json:"code,omitempty"`
}

// Message is one chunk of a primary's answer. Its encoding, with big endian numbers, is:
//
//	length of head (u32), length of steps (u32), head (JSON), steps, CRC-32C of all before (u32)
type Message struct {
	Cluster katakv.ClusterID `json:"cluster,string,omitempty"`
	Denied  Denied           `json:"denied,omitzero"`
	// Steps is a batch of encoded [internode.StandbyStep]s.
	Steps []byte `json:"-"`
	// Cursors are those after the batch. A base copy has them in its last message only.
	Cursors Cursors `json:"cursors,omitempty"`
	// Last marks the end of a complete answer.
	Last bool `json:"last,omitempty"`
	// Instant is set in the last message if the cursors are a cut of all slots. It is the primary's time of the cut.
	Instant time.Time `json:"instant,omitzero"`
	// Catalog comes with a cut, unless the standby has it.
	Catalog *Catalog `json:"catalog,omitempty"`
	// Failure ends an answer early. Earlier messages remain valid.
	Failure *Failure `json:"failure,omitempty"`
}

// Failure is why a primary cannot answer a request.
type Failure struct {
	Reason Reason `json:"reason,omitempty"`
	// Shards are those whose history is trimmed.
	Shards []katakv.ShardID `json:"shards,omitempty"`
	Text   string           `json:"text"`
}

// Error returns the text.
func (f *Failure) Error() string { return f.Text }

// Reason tells the standby how to react to a [Failure]. Without one it retries.
type Reason string

// The reasons.
const (
	// ReasonIdentity means that another cluster has answered, or that the primary was rolled back.
	ReasonIdentity Reason = "identity"
	// ReasonTrimmed means that some shards need a new base copy.
	ReasonTrimmed Reason = "trimmed"
)

// FailureMessage returns the message that reports an error of [SendChanges] or [SendCopy].
func FailureMessage(err error) *Message {
	f, ok := errors.AsType[*Failure](err)
	if !ok {
		f = &Failure{Text: err.Error()}
	}
	return &Message{Failure: f}
}

const (
	lengthsBytes = 8
	// maxMessageBytes is well above a full batch, the patches of the largest log entry, and the largest catalog.
	maxMessageBytes = 4 * katakv.MaxEntryBytes
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Encode returns the encoded message.
func (m *Message) Encode() ([]byte, error) {
	head, err := json.Marshal(m)
	if err != nil {
		return nil, fmt.Errorf("encode a replication message: %w", err)
	}
	data := make([]byte, 0, lengthsBytes+len(head)+len(m.Steps)+crc32.Size)
	data = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(data, uint32(len(head))), uint32(len(m.Steps)))
	data = append(append(data, head...), m.Steps...)
	return binary.BigEndian.AppendUint32(data, crc32.Checksum(data, castagnoli)), nil
}

// ReadAnswer calls take for each message in r, up to the last one. If the primary reports a failure, it returns that
// *[Failure].
func ReadAnswer(r io.Reader, take func(*Message) error) error {
	for {
		m, err := readMessage(r)
		if err != nil {
			return fmt.Errorf("read the primary's answer: %w", err)
		}
		if m.Failure != nil {
			return m.Failure
		}
		if err := take(m); err != nil || m.Last {
			return err
		}
	}
}

// readMessage reads one [Message] of the primary's response, and verifies its checksum. It bounds the lengths before it
// allocates, because they are not verified yet.
func readMessage(r io.Reader) (*Message, error) {
	var lengths [lengthsBytes]byte
	if _, err := io.ReadFull(r, lengths[:]); err != nil {
		return nil, err
	}
	head, steps := int(binary.BigEndian.Uint32(lengths[:])), int(binary.BigEndian.Uint32(lengths[4:]))
	if head+steps > maxMessageBytes {
		return nil, fmt.Errorf("a message of %d bytes is too large", head+steps)
	}
	data := make([]byte, head+steps+crc32.Size)
	if _, err := io.ReadFull(r, data); err != nil {
		return nil, err
	}
	sum := crc32.Update(crc32.Checksum(lengths[:], castagnoli), castagnoli, data[:head+steps])
	if sum != binary.BigEndian.Uint32(data[head+steps:]) {
		return nil, errors.New("a message has a wrong checksum")
	}
	m := &Message{Steps: data[head : head+steps]}
	return m, json.Unmarshal(data[:head], m)
}

// WriteTo returns a function that writes each message to w, encoded.
func WriteTo(w io.Writer) func(*Message) error {
	return func(m *Message) error {
		data, err := m.Encode()
		if err == nil {
			_, err = w.Write(data)
		}
		return err
	}
}
