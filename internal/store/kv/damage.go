package kv

import (
	"bytes"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// refuseDamaged refuses the current command because the data of its key cannot be decoded. The node continues: if it
// stopped, the client's retry would stop the next leader of the shard as well.
func (t *tx) refuseDamaged(key []byte, err error) {
	t.refuse(katakv.Errorf(katakv.CodeDamagedValue,
		"%v holds damaged data under key %.100q (%v), and nothing was changed: katakv audit tells whether its other "+
			"replicas hold the same. DEL deletes it on all of them", t.shard.shard, key, err))
	t.auditDamage()
}

// auditDamage makes the next entry mark an audit, once for each leader. If only this replica is damaged, the audit
// finds that, and the replica is replaced.
func (t *tx) auditDamage() {
	if e := t.writer; e != nil && !e.damageAudited {
		e.draft.audit, e.draft.auditsDamage = true, true
	}
}

// clearDamaged deletes what belongs to a damaged record that is being replaced or deleted. It has to search for the
// expiry note, which would otherwise delete the next record of the key. Parts stay until the database is flushed: only
// the record says which they are, and following a damaged one might delete the parts of another key.
func (t *tx) clearDamaged(key []byte) {
	t.auditDamage()
	span := t.shard.expirySpan(t.shard.expiryPlace(t.database, key), 0)
	t.fail(t.reader.Scan(span, func(note, value []byte) bool {
		_, at, of, err := layout.SplitExpiryKey(note)
		t.fail(err, "look for when a damaged record expires")
		if err == nil && bytes.Equal(of, key) && !bytes.Equal(value, []byte{fieldsNote}) {
			t.forgetExpiry(key, at)
		}
		return err == nil
	}), "look for when a damaged record expires")
}
