package bloom

import "github.com/katakv/katakv/internal/store/rdb"

// AddedItems returns the items of a command that adds some. name is in lower case, and args follow the key. ok is false
// for any other command.
func AddedItems(name string, args [][]byte) (items [][]byte, ok bool) {
	switch name {
	case "bf.add", "bf.madd":
		return args, true
	case "bf.insert":
		o, err := parseInsert(append([][]byte{nil, nil}, args...))
		return o.items, err == nil
	}
	return nil, false
}

// Replay sets the bits that the addition of an item has set, in a copy of a filter's bitmaps that may be partly older.
// The last layer must have been the last one then, and have had room.
func Replay(layers []rdb.Layer, bitmaps [][]byte, item []byte) {
	d, last := digestOf(item), len(layers)-1
	for l := range last {
		reported := true
		for i := uint32(0); i < layers[l].Probes && reported; i++ {
			bit := d.probe(&layers[l], i)
			reported = bitmaps[l][bit/8]&(1<<(bit%8)) != 0
		}
		if reported {
			return
		}
	}
	for i := range layers[last].Probes {
		bit := d.probe(&layers[last], i)
		bitmaps[last][bit/8] |= 1 << (bit % 8)
	}
}
