package rdb

// formArray is the sparse array of Redis 8.8. Its numbers are encoded as lengths:
//
//	count  0, or 1 and the insert position  { index  tag  value }
const formArray = 28

// The tags of array elements.
const (
	arrayString = iota
	arrayInteger
	arrayFloat
	arrayShortString
)

// skipArray reads past an array without keeping it in memory.
func (d *decoder) skipArray() {
	count := d.count()
	if d.integer() != 0 {
		d.integer()
	}
	for ; count > 0 && !d.failed; count-- {
		d.integer()
		switch d.integer() {
		case arrayString, arrayShortString:
			d.textUpTo(0)
		case arrayInteger, arrayFloat:
			d.take(8)
		default:
			d.failed = true
		}
	}
}
