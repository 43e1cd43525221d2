package command

// ModuleVersion is the version of the modules that are bundled with Redis 8.8.0.
const ModuleVersion = 80800

// Modules returns the names of the Redis modules whose commands exist. Clients detect features by them.
func Modules() (names []string) {
	for _, f := range families {
		if f.Module != "" {
			names = append(names, f.Module)
		}
	}
	return names
}

// FamilyCategories returns the ACL categories of data types and modules, such as "@json". One may be repeated.
func FamilyCategories() (names []string) {
	for _, f := range families {
		if f.Category != "" {
			names = append(names, f.Category)
		}
	}
	return names
}

// Module returns the name of the Redis module that has the command, if any.
func (s *Spec) Module() string {
	for _, f := range families {
		if f.Group == s.Group && f.Module != "" {
			return f.Module
		}
	}
	return ""
}
