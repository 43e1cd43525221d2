package rdb

// formArray is the sparse array of Redis 8.8. Its numbers are encoded as lengths:
//
//	count  0, or 1 and the insert position  { index  tag  value }
const formArray = 28

// ArrayType is what TYPE answers for an array.
const ArrayType = "array"

// The tags of array elements.
const (
	arrayString = iota
	arrayInteger
	arrayFloat
	arrayShortString
)

// skipArray reads past a value of Redis 8.8's array type, which KataKV does not support, without keeping it in memory.
// An RDB file does not store the size of a value, so reaching the next key takes parsing every element.
func (d *decoder) skipArray() {
	count := d.count()
	// A flag, and the insert position if the flag is set.
	if d.integer() != 0 {
		d.integer()
	}
	// Each element is its index, a tag and a value. A limit of 0 bytes makes textUpTo skip a string.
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
