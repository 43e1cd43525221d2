package access

// FullAccessRules returns the arguments of ACL SETUSER for a user with the password and all permissions.
func FullAccessRules(password string) [][]byte {
	return [][]byte{
		[]byte("reset"), []byte("on"), []byte(">" + password),
		[]byte("allkeys"), []byte("allchannels"), []byte("allcommands"),
	}
}
