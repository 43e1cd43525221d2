package redisconf

import "strings"

// isSecret reports whether the arguments of a directive may contain a password, or the secret name of a command.
func isSecret(name string) bool {
	return strings.HasSuffix(name, "pass") || strings.HasSuffix(name, "auth") || name == "user" ||
		name == "rename-command"
}

// Secrets returns the parts of a command line that other processes must not see. They share its memory.
func Secrets(args []string) (secrets []string) {
	secret, needsValue := false, false
	for _, arg := range args {
		value := arg
		if option, ok := strings.CutPrefix(arg, "--"); ok && !needsValue {
			end := strings.IndexAny(option+" ", " \t=")
			secret, value = isSecret(strings.ToLower(option[:end])), option[end:]
			needsValue = secret && value == "" // a password may begin with dashes
		} else {
			needsValue = false
		}
		if secret && value != "" {
			secrets = append(secrets, value)
		}
	}
	return secrets
}
