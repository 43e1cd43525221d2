package archive

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/katakv/katakv/internal/base/clock"
)

// credentialsAge is how long credentials are used before they are read again: files are replaced before keys expire.
const credentialsAge = time.Minute

// nodeCredentials provides S3 credentials from the first source that is configured: environment variables, a shared
// credentials file, or a role. Without any, no request is sent.
type nodeCredentials struct {
	region string // of the archive; empty: unknown
	readAt time.Duration
	read   bool
	role   roleCache
}

// RetrieveWithCredContext implements [credentials.Provider]: it gives the S3 client the credentials from the
// environment or the shared credentials file, and if neither is configured, those of an IAM role. The client calls it
// again after credentialsAge, or for its next request if the role's credentials could not be obtained.
func (c *nodeCredentials) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	rejected := !c.IsExpired() // the client asks early only after the store has rejected the credentials
	value, err := localCredentials(cc)
	if source := configuredRole(c.region); source != nil && errors.Is(err, errNoCredentials) {
		value, err = c.role.get(source, clock.Wall(), rejected)
		c.readAt, c.read = clock.Monotonic(), err == nil
		return value, err
	}
	c.readAt, c.read = clock.Monotonic(), true
	return value, err
}

// localCredentials reads S3 credentials from the environment, or else from the shared credentials file. It returns
// errNoCredentials only if neither is configured, so that the caller may try an IAM role. A file that is named
// explicitly, or exists, must be usable.
func localCredentials(cc *credentials.CredContext) (credentials.Value, error) {
	value := credentials.Value{
		AccessKeyID:     os.Getenv("AWS_ACCESS_KEY_ID"),
		SecretAccessKey: os.Getenv("AWS_SECRET_ACCESS_KEY"),
		SessionToken:    os.Getenv("AWS_SESSION_TOKEN"),
		SignerType:      credentials.SignatureV4,
	}
	if value.AccessKeyID != "" && value.SecretAccessKey != "" {
		return value, nil
	}
	path := os.Getenv("AWS_SHARED_CREDENTIALS_FILE")
	if path == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return value, errNoCredentials
		}
		path = filepath.Join(home, ".aws", "credentials")
		if _, err := os.Stat(path); err != nil {
			return value, errNoCredentials
		}
	}
	value, err := readCredentialsFile(path, cc)
	if err == nil && (value.AccessKeyID == "" || value.SecretAccessKey == "") {
		err = errors.New("it has no aws_access_key_id and aws_secret_access_key")
	}
	if err != nil {
		return value, fmt.Errorf("read S3 credentials from %s: %w", path, err)
	}
	return value, nil
}

// readCredentialsFile returns the credentials of the profile $AWS_PROFILE in a shared credentials file.
func readCredentialsFile(path string, cc *credentials.CredContext) (credentials.Value, error) {
	if command := credentialProcess(path); command != "" {
		return runCredentialProcess(command)
	}
	file := credentials.FileAWSCredentials{Filename: path}
	return file.RetrieveWithCredContext(cc)
}

var errNoCredentials = errors.New("no S3 credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, " +
	"AWS_SHARED_CREDENTIALS_FILE, " + tokenFileVariable + " or " + metadataVariable +
	" in the environment of each node, and of commands that read the archive")

// Retrieve implements [credentials.Provider].
func (c *nodeCredentials) Retrieve() (credentials.Value, error) {
	return c.RetrieveWithCredContext(nil)
}

// IsExpired implements [credentials.Provider].
func (c *nodeCredentials) IsExpired() bool {
	return !c.read || clock.Monotonic()-c.readAt > credentialsAge
}
