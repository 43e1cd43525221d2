package engine

// recordOverheadBytes is about what a cache needs for a record besides its key and value.
const recordOverheadBytes = 64

// Budget limits what a [Metered] reader reads. Its methods may wait until other readers have finished.
type Budget interface {
	// Charge counts bytes that were read, and reports whether the reader may go on. shared is set for GetShared.
	Charge(bytes int, shared bool) bool
	// Reserve counts bytes that GetShared is about to read, unless it returns false.
	Reserve(bytes int) bool
}

// Metered is a Reader that charges what it reads to a budget. Once that has refused, reads fail with [ErrNotCached],
// which commands expect from any read. It belongs to one goroutine.
type Metered struct {
	reader Reader
	budget Budget
	// reserved is charged already, but not read yet.
	bytes, reserved int
	// spent is set once the budget has refused, and stopped once a read has failed for that reason.
	spent, stopped bool
}

// NewMetered returns a reader of r within a budget.
func NewMetered(r Reader, budget Budget) *Metered {
	return &Metered{reader: r, budget: budget, spent: !budget.Charge(0, true)}
}

// Bytes returns how much was read.
func (m *Metered) Bytes() int { return m.bytes }

// Stopped reports whether the budget has made a read fail.
func (m *Metered) Stopped() bool { return m.stopped }

// Reserve charges the next calls of GetShared in advance, for a caller that allocates their memory first.
func (m *Metered) Reserve(bytes int) error {
	m.spent = m.spent || !m.budget.Reserve(bytes)
	m.reserved += bytes
	return m.admit()
}

// admit must precede each read. The size of a read is known only afterwards, so the last one may exceed the budget.
func (m *Metered) admit() error {
	if m.spent {
		m.stopped = true
		return ErrNotCached
	}
	return nil
}

func (m *Metered) charge(key, value []byte, shared bool) {
	bytes := recordOverheadBytes + len(key) + len(value)
	m.bytes += bytes
	if shared && m.reserved > 0 {
		m.reserved = max(m.reserved-len(value), 0)
		return
	}
	m.spent = !m.budget.Charge(bytes, shared)
}

// Get implements [Reader].
func (m *Metered) Get(key []byte) ([]byte, error) { return m.get(Reader.Get, key, false) }

// GetShared implements [Reader].
func (m *Metered) GetShared(key []byte) ([]byte, error) { return m.get(Reader.GetShared, key, true) }

func (m *Metered) get(get func(Reader, []byte) ([]byte, error), key []byte, shared bool) ([]byte, error) {
	err := m.admit()
	if err != nil {
		return nil, err
	}
	value, err := get(m.reader, key)
	m.charge(key, value, shared)
	return value, err
}

// Scan implements [Reader].
func (m *Metered) Scan(span Span, visit func(key, value []byte) bool) error {
	return m.scan(m.reader.Scan, span, visit)
}

// ScanDown implements [Reader].
func (m *Metered) ScanDown(span Span, visit func(key, value []byte) bool) error {
	return m.scan(m.reader.ScanDown, span, visit)
}

// ScanSkipping implements [Skipper].
func (m *Metered) ScanSkipping(span Span, visit func(key, value []byte) bool, skip Skip) error {
	skipping := func(span Span, visit func(key, value []byte) bool) error {
		return ScanSkipping(m.reader, span, visit, skip)
	}
	return m.scan(skipping, span, visit)
}

// ShareScans implements [ScanSharer].
func (m *Metered) ShareScans(within Span, use func(ScanFunc)) error {
	return ShareScans(m.reader, within, func(scan ScanFunc) {
		use(func(span Span, visit func(key, value []byte) bool) error { return m.scan(scan, span, visit) })
	})
}

func (m *Metered) scan(scan ScanFunc, span Span, visit func(key, value []byte) bool) error {
	refusal := m.admit()
	if refusal != nil {
		return refusal
	}
	err := scan(span, func(key, value []byte) bool {
		m.charge(key, value, false)
		if !visit(key, value) {
			return false
		}
		refusal = m.admit()
		return refusal == nil
	})
	if err != nil {
		return err
	}
	return refusal
}

// Derived implements [Keeper].
func (m *Metered) Derived(key []byte) []byte {
	keeper, ok := m.reader.(Keeper)
	if !ok {
		return nil
	}
	return keeper.Derived(key)
}

// KeepDerived implements [Keeper].
func (m *Metered) KeepDerived(key, data []byte) {
	keeper, ok := m.reader.(Keeper)
	if ok {
		keeper.KeepDerived(key, data)
	}
}
