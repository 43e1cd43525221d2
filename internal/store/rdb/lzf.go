package rdb

// decompressLZF decompresses data in the format of LibLZF, and reports whether it was valid and gave exactly size
// bytes. The data is a series of literal runs and back references, each of which begins with a control byte:
//
//	000lllll                      l+1 bytes follow as they are
//	lllooooo oooooooo             copy l+2 bytes from o+1 bytes back in the output; the ranges may overlap
//	111ooooo llllllll oooooooo    the same, with l+9 bytes
func decompressLZF(data []byte, size int) ([]byte, bool) {
	value := make([]byte, 0, min(size, len(data)*8)) // size is untrusted, so bound the allocation by the input
	for len(data) > 0 {
		control := int(data[0])
		data = data[1:]
		if control < 1<<5 {
			n := control + 1
			if n > len(data) || len(value)+n > size {
				return nil, false
			}
			value, data = append(value, data[:n]...), data[n:]
			continue
		}
		n := control >> 5
		if n == 7 && len(data) > 0 {
			n += int(data[0])
			data = data[1:]
		}
		if len(data) == 0 {
			return nil, false
		}
		from := len(value) - (control&0x1f)<<8 - int(data[0]) - 1
		data = data[1:]
		if n += 2; from < 0 || len(value)+n > size {
			return nil, false
		}
		// Byte by byte, because the source may overlap the bytes that this reference produces.
		for i := range n {
			value = append(value, value[from+i])
		}
	}
	return value, len(value) == size
}
