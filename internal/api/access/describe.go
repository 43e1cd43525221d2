package access

import "strings"

// Rules are the rules of a selector, in the words of ACL GETUSER.
type Rules struct{ Commands, Keys, Channels string }

// Rules returns the user's ACL rules as text, for ACL GETUSER: its own, which are stored as the first selector, and
// those of further selectors (independent sets of permissions).
func (u *User) Rules() (own Rules, selectors []Rules) {
	all := make([]Rules, len(u.selectors))
	for i := range u.selectors {
		s := &u.selectors[i]
		all[i] = Rules{Commands: s.commands.String(), Keys: s.keyRules(), Channels: s.channelRules()}
	}
	return all[0], all[1:]
}

// Flags returns the user's flags for ACL GETUSER and ACL LIST. They always include sanitize-payload, because RESTORE
// always validates its payload.
func (u *User) Flags() []string {
	flags := []string{"on"}
	if u.record.Off {
		flags[0] = "off"
	}
	if u.record.AnyPassword {
		flags = append(flags, "nopass")
	}
	return append(flags, "sanitize-payload")
}

// Passwords returns the hashes of the passwords. They are read-only, and must be shown only to users who may run ACL.
func (u *User) Passwords() []string { return u.record.Passwords }

// String returns the user's line of ACL LIST. It contains the hashes of the passwords.
func (u *User) String() string {
	words := append([]string{"user", u.record.Name}, u.Flags()...)
	for _, hash := range u.record.Passwords {
		words = append(words, "#"+hash)
	}
	for i := range u.selectors {
		text := u.selectors[i].String()
		if i > 0 {
			text = "(" + text + ")"
		}
		words = append(words, text)
	}
	return strings.Join(words, " ")
}
