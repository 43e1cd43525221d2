package archive

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"
	"unicode"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"
)

const (
	// credentialProcessTimeout bounds a credential_process, for which all requests to the store wait. AWS's SDK for Go
	// has the same limit.
	credentialProcessTimeout = time.Minute
	// credentialPipeTimeout is how long its output may stay open after it has ended, as when it has started a daemon.
	credentialPipeTimeout = time.Second
	// maxComplaintRunes is how much of its standard error is quoted in an error.
	maxComplaintRunes = 200
)

// credentialProcess returns the credential_process command of the current profile in an AWS credentials file. It
// returns "" if the profile has none, or has static or SSO credentials, which take precedence. KataKV runs the command
// itself, because the S3 client runs only commands that have arguments, and supports neither quoting nor a timeout.
func credentialProcess(path string) string {
	file, err := ini.LoadSources(ini.LoadOptions{PreserveSurroundedQuote: true, SpaceBeforeInlineComment: true}, path)
	if err != nil {
		return "" // the S3 client reports it
	}
	name := cmp.Or(os.Getenv("AWS_PROFILE"), "default")
	if !file.HasSection(name) {
		name = "profile " + name
	}
	profile := file.Section(name)
	if profile.Key("aws_access_key_id").String() != "" || profile.Key("sso_role_name").String() != "" {
		return ""
	}
	return profile.Key("credential_process").String()
}

// runCredentialProcess runs the credential_process command of an AWS profile, with a timeout, and decodes the S3
// credentials that it prints as JSON. It uses no shell: the container image has none.
func runCredentialProcess(command string) (credentials.Value, error) {
	words, err := splitCommand(command)
	if err != nil {
		return credentials.Value{}, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), credentialProcessTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.WaitDelay = credentialPipeTimeout
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%w: %.*q", cmp.Or(ctx.Err(), err), maxComplaintRunes, bytes.TrimSpace(exit.Stderr))
	}
	// ErrWaitDelay means that the command succeeded, but a child, such as a daemon, keeps its output open.
	if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return credentials.Value{}, fmt.Errorf("credential_process %s: %w", words[0], err)
	}
	var printed struct {
		AccessKeyID, SecretAccessKey, SessionToken string
	}
	if json.Unmarshal(out, &printed) != nil || printed.AccessKeyID == "" || printed.SecretAccessKey == "" {
		return credentials.Value{}, fmt.Errorf(
			"credential_process %s printed no JSON object with AccessKeyId and SecretAccessKey", words[0])
	}
	return credentials.Value{
		AccessKeyID: printed.AccessKeyID, SecretAccessKey: printed.SecretAccessKey, SessionToken: printed.SessionToken,
		SignerType: credentials.SignatureV4,
	}, nil
}

// splitCommand splits a command line at white space outside single and double quotes. It returns at least one word.
func splitCommand(command string) ([]string, error) {
	var words []string
	var word strings.Builder
	inWord, quote := false, rune(0)
	for _, c := range command + " " { // the added space ends the last word
		switch {
		case quote != 0 && c == quote:
			quote = 0
		case quote == 0 && (c == '"' || c == '\''):
			inWord, quote = true, c
		case quote != 0 || !unicode.IsSpace(c):
			inWord = true
			word.WriteRune(c)
		case inWord:
			words, inWord = append(words, word.String()), false
			word.Reset()
		}
	}
	if quote != 0 || len(words) == 0 {
		return nil, errors.New("credential_process is empty or lacks a closing quote")
	}
	return words, nil
}
