package tlsconfig

import "crypto/tls"

// Certificate returns the chain and key that a process with the secret presents.
func (s *Secret) Certificate() tls.Certificate { return s.client.Certificates[0] }
