package archive

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/snapshot"
)

// verifiedName is the object that says when the archive was last verified.
const verifiedName = "verified"

// Verified is the result of [Archive.Verify].
type Verified struct {
	// Time is when the archive was verified, Moment what was restored.
	Time   time.Time `json:"time"`
	Moment time.Time `json:"moment"`
	Shards int       `json:"shards"`
	// Copies is how many base copies were compared with the result of replaying changes on an older copy.
	Copies int `json:"copies"`
}

// checker compares the state of a replay with the copies that it passes.
type checker struct {
	copies map[katakv.ShardID][]katakv.Index
	passed int
}

// indexes returns the indexes between two at which there are copies of a shard.
func (c *checker) indexes(shard katakv.ShardID, after, before katakv.Index) []katakv.Index {
	if c == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(c.copies[shard]),
		func(i katakv.Index) bool { return i <= after || i >= before })
}

// compare verifies an archive during a replay. If the shard has a base copy at the log index that the replay has
// reached, the replayed state must have that copy's checksum. compare also downloads the whole copy and discards it, to
// prove that it is readable. A nil checker, as in a plain restore, does nothing.
func (c *checker) compare(ctx context.Context, r *rebuilding, shard katakv.ShardID) error {
	if c == nil || !slices.Contains(c.copies[shard], r.replay.Meta(shard).Applied) {
		return nil
	}
	stored, err := r.archive.Copy(ctx, shard, r.replay.Meta(shard).Applied)
	if errors.Is(err, ErrNoObject) {
		return nil // it was deleted meanwhile, since it is too old
	}
	if err == nil {
		err = r.archive.ReadCopy(ctx, stored, func([]byte) error { return nil })
	}
	if err == nil {
		err = r.replay.Commit()
	}
	if err != nil {
		return err
	}
	own, err := snapshot.ContentDigest(r.engine, shard)
	if err != nil {
		return err
	}
	if own.Sum != stored.Digest {
		return fmt.Errorf("the replayed changes do not match the base copy at %d: checksum %016x, expected %016x",
			stored.Index, own.Sum, stored.Digest)
	}
	c.passed++
	return nil
}

// Verify tests the archive by carrying out a restore plan in a scratch engine below dir, which it removes again.
// Whenever the replay passes a base copy, it compares their checksums. A plan from [Archive.PlanVerify] starts at each
// shard's last copy but one, so that the newest is compared. Verify stores the result in the archive, for
// [Archive.LastVerified].
func (a *Archive) Verify(ctx context.Context, p *Plan, dir string, o RestoreOptions) (*Verified, error) {
	check := &checker{copies: make(map[katakv.ShardID][]katakv.Index)}
	for _, position := range p.Shards {
		indexes, err := p.archive.Copies(ctx, position.Shard)
		if err != nil {
			return nil, err
		}
		check.copies[position.Shard] = indexes
	}
	err := a.rebuild(ctx, p, dir, &o, check, func(engine.Reader) error { return nil })
	if err != nil {
		return nil, err
	}
	v := &Verified{Time: clock.Wall().UTC(), Moment: p.Time, Shards: len(p.Shards), Copies: check.passed}
	body, err := json.Marshal(v)
	if err == nil {
		_, err = a.put(ctx, verifiedName, body)
	}
	if err != nil {
		return v, fmt.Errorf("the archive is intact, but the result could not be recorded: %w", err)
	}
	return v, nil
}

// PlanVerify returns a plan for [Archive.Verify] with the same restore point as p. Where a shard has several base
// copies, the plan avoids the newest, so that the replay passes it and can be compared with it. If the archive lacks
// the changes for that, PlanVerify returns p.
func (a *Archive) PlanVerify(ctx context.Context, p *Plan) (*Plan, error) {
	older, err := a.plan(ctx, &p.Cut, &p.ClusterMetadata, func(_ copyID, newest bool) bool { return !newest })
	var missing *MissingError
	if errors.As(err, &missing) { // the changes after the older copies are deleted already
		return p, nil
	}
	return older, err
}

// LastVerified returns the result of the last [Archive.Verify]; nil if there was none.
func (a *Archive) LastVerified(ctx context.Context) (*Verified, error) {
	body, err := a.get(ctx, verifiedName)
	if errors.Is(err, ErrNoObject) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	v := &Verified{}
	if err := json.Unmarshal(body, v); err != nil {
		return nil, fmt.Errorf("%s: %w", verifiedName, err)
	}
	return v, nil
}
