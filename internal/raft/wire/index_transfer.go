package wire

// IndexTransfer is a request for a chunk of a search index, or the response with the same ID. Package indexer defines
// the body.
type IndexTransfer Activity

// Class returns ClassBulk.
func (*IndexTransfer) Class() Class { return ClassBulk }

func (m *IndexTransfer) appendTo(dst []byte) []byte {
	return (*Activity)(m).appendAs(dst, kindIndexTransfer)
}

func decodeIndexTransfer(d *decoder) Message { return (*IndexTransfer)(readActivity(d)) }
