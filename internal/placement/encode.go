package placement

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/base/strictjson"
)

// Encode returns the map as JSON. The same map gives the same bytes on every node.
func (m *Map) Encode() []byte {
	data, err := json.Marshal(m)
	invariant.NoError(err, "encode cluster map")
	return data
}

// Decode parses and validates an encoded map. It refuses unknown fields: a node that dropped one would hold another map
// than its peers at the same epoch. Therefore new fields may be written only once [Map.FeatureLevel] says that all
// nodes know them. If the map's level is above what this program supports, the error is a [*LevelError]. The result
// does not share memory with data.
func Decode(data []byte) (*Map, error) {
	if len(data) > MaxMapBytes {
		return nil, fmt.Errorf("decode cluster map: %d bytes exceed the limit of %d", len(data), MaxMapBytes)
	}
	m := &Map{}
	if err := strictjson.Decode(data, m); err != nil {
		return nil, fmt.Errorf("decode cluster map: %w", explain(data, err))
	}
	if err := CheckLevel(m.Cluster, m.FeatureLevel); err != nil {
		return nil, err
	}
	if err := m.Validate(); err != nil {
		return nil, fmt.Errorf("decode cluster map: %w", err)
	}
	return m, nil
}

// DecodeEpoch returns the epoch of an encoded map without decoding the whole map, which may have megabytes. It skips
// the few JSON fields that precede the epoch.
func DecodeEpoch(data []byte) (epoch katakv.Epoch, err error) {
	d := json.NewDecoder(bytes.NewReader(data))
	for _, err = d.Token(); err == nil; err = d.Decode(new(json.RawMessage)) {
		if name, _ := d.Token(); name == "epoch" { // after an error, Decode fails too
			err = d.Decode(&epoch)
			return epoch, err
		}
	}
	return 0, fmt.Errorf("decode the epoch of the cluster map: %w", err)
}

// explain adds advice to the error of strictly decoding a cluster map. If data is valid JSON, a newer release has
// written it, so the advice is to upgrade. If the map's feature level proves that, the result is a [*LevelError].
func explain(data []byte, err error) error {
	var head struct {
		Cluster      katakv.ClusterID    `json:"cluster,string"`
		FeatureLevel katakv.FeatureLevel `json:"featureLevel"`
	}
	if json.Unmarshal(data, &head) != nil {
		return err
	}
	return cmp.Or(CheckLevel(head.Cluster, head.FeatureLevel), fmt.Errorf("%w: start a newer katakv", err))
}

// EncodeChange returns the change as JSON. The same change gives the same bytes.
func EncodeChange(c Change) []byte {
	data, err := json.Marshal(c)
	invariant.NoError(err, "encode map change")
	return data
}

// DecodeChange parses an encoded change and checks that it holds exactly one step. [Map.Apply] checks whether the step
// fits a map.
func DecodeChange(data []byte) (Change, error) {
	if len(data) > MaxChangeBytes {
		return Change{}, fmt.Errorf("decode map change: %d bytes exceed the limit of %d", len(data), MaxChangeBytes)
	}
	var c Change
	if err := strictjson.Decode(data, &c); err != nil {
		return Change{}, fmt.Errorf("decode map change: %w", err)
	}
	if _, err := c.step(); err != nil {
		return Change{}, fmt.Errorf("decode map change: %w", err)
	}
	return c, nil
}
