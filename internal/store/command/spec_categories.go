package command

import "strings"

// Categories returns the command's ACL categories, such as "@read", in a fixed order. They follow from its flags and
// group, unless the row has [Spec.ACL].
func (s *Spec) Categories() []string {
	if s.ACL != "" {
		return strings.Fields(s.ACL)
	}
	if s.Container() {
		return []string{"@slow"} // each subcommand has its own
	}
	var names []string
	add := func(ok bool, name string) {
		if ok {
			names = append(names, name)
		}
	}
	add(s.Group == GroupKeyspace, "@keyspace")
	add(s.Flags.Has(SpecReadOnly), "@read")
	add(s.Flags.Has(SpecWrite), "@write")
	for _, f := range families {
		add(f.Group == s.Group && f.Category != "", f.Category)
	}
	add(s.Flags.Has(SpecAdmin), "@admin")
	add(s.Flags.Has(SpecAdmin) || s.Flags.Has(SpecDangerous), "@dangerous")
	add(s.Flags.Has(SpecFast), "@fast")
	add(!s.Flags.Has(SpecFast), "@slow")
	add(s.Group == GroupConnection || strings.HasPrefix(s.FullName(), "command"), "@connection")
	add(s.MayWait(), "@blocking")
	add(s.Group == GroupTransactions, "@transaction")
	add(s.Group == GroupScripting, "@scripting")
	add(s.Group == GroupPubSub, "@pubsub")
	return names
}
