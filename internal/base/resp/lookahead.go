package resp

// Bookmark is a position between two commands in the input of a [Parser]. It is valid until the next call of
// [Parser.Next] or [Parser.Space].
type Bookmark struct{ read int }

// Bookmark returns the position after the command that the parser has just returned.
func (p *Parser) Bookmark() Bookmark { return Bookmark{p.in.read} }

// Lookahead returns the next command if it is a valid array that has arrived completely, and otherwise nil. Call it
// only after the parser has returned a command.
func (p *Parser) Lookahead() [][]byte {
	if unread := p.in.unread(); len(unread) > 0 && unread[0] == '*' {
		return p.parseComplete(unread)
	}
	return nil
}

// Rewind undoes the calls of [Parser.Lookahead] since a bookmark.
func (p *Parser) Rewind(to Bookmark) { p.in.read = to.read }
