package redisconf

import (
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// TLS has the settings of the TLS port.
type TLS struct {
	Port                             int
	CertFile, KeyFile, CAFile, CADir string

	ClientAuth             tls.ClientAuthType
	MinVersion, MaxVersion uint16
	// Ciphers are the cipher suites for TLS 1.2.
	Ciphers []uint16

	// The values of the directives, which are checked only if the port is open.
	authClients, protocols, ciphers string
}

// finish validates Redis's tls-* directives after all have been read, and converts them to the values of crypto/tls. As
// in Redis, client certificates are required by default. Nothing is validated if tls-port is disabled.
func (t *TLS) finish() (err error) {
	switch t.authClients {
	case "no":
		t.ClientAuth = tls.NoClientCert
	case "optional":
		t.ClientAuth = tls.VerifyClientCertIfGiven
	default:
		t.ClientAuth = tls.RequireAndVerifyClientCert
	}
	switch {
	case t.Port == 0:
		return nil
	case t.CertFile == "" || t.KeyFile == "":
		return errors.New("tls-port requires tls-cert-file and tls-key-file")
	case t.ClientAuth != tls.NoClientCert && t.CAFile == "" && t.CADir == "":
		return errors.New("tls-port requires tls-ca-cert-file or tls-ca-cert-dir, or 'tls-auth-clients no'")
	}
	if t.MinVersion, t.MaxVersion, err = parseProtocols(t.protocols); err != nil {
		return fmt.Errorf("tls-protocols: %w", err)
	}
	// The cipher list does not apply to TLS 1.3, so it may be unusable if only that version is allowed.
	if t.Ciphers, err = parseCiphers(t.ciphers); err != nil && t.MinVersion < tls.VersionTLS13 {
		return fmt.Errorf("tls-ciphers: %w", err)
	}
	return nil
}

// parseProtocols converts the value of tls-protocols to the lowest and highest TLS version to accept. TLS 1.0 and 1.1
// may be listed, as in Redis, but are never enabled. An empty list means 1.2 and 1.3.
func parseProtocols(list string) (least, most uint16, _ error) {
	var versions []uint16
	if strings.TrimSpace(list) == "" {
		list = "TLSv1.2 TLSv1.3"
	}
	for name := range strings.FieldsSeq(strings.ToLower(list)) {
		switch name {
		case "tlsv1.2":
			versions = append(versions, tls.VersionTLS12)
		case "tlsv1.3":
			versions = append(versions, tls.VersionTLS13)
		case "tlsv1", "tlsv1.1":
		default:
			return 0, 0, fmt.Errorf("unknown protocol %.40q", name)
		}
	}
	if len(versions) == 0 {
		return 0, 0, errors.New("it must include TLSv1.2 or TLSv1.3")
	}
	return slices.Min(versions), slices.Max(versions), nil
}

// cipher is a TLS 1.2 cipher suite with forward secrecy and authenticated encryption.
type cipher struct {
	id uint16
	// keywords select it in an OpenSSL cipher list, besides commonKeywords. The first is its name.
	keywords string
}

const commonKeywords = " ALL DEFAULT HIGH TLSv1.2 ECDH ECDHE EECDH kECDHE kEECDH"

var ciphers = []cipher{
	{tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, "ECDHE-ECDSA-AES128-GCM-SHA256 aECDSA ECDSA AES AES128 AESGCM"},
	{tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, "ECDHE-ECDSA-AES256-GCM-SHA384 aECDSA ECDSA AES AES256 AESGCM"},
	{tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, "ECDHE-ECDSA-CHACHA20-POLY1305 aECDSA ECDSA CHACHA20"},
	{tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, "ECDHE-RSA-AES128-GCM-SHA256 aRSA AES AES128 AESGCM"},
	{tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384, "ECDHE-RSA-AES256-GCM-SHA384 aRSA AES AES256 AESGCM"},
	{tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256, "ECDHE-RSA-CHACHA20-POLY1305 aRSA CHACHA20"},
}

// matches reports whether the cipher has all keywords of a term such as "EECDH+AESGCM".
func (c cipher) matches(term string) bool {
	keywords := strings.Fields(c.keywords + commonKeywords)
	for keyword := range strings.SplitSeq(term, "+") {
		if !slices.Contains(keywords, keyword) {
			return false
		}
	}
	return true
}

// enabledBy reports whether the terms of an OpenSSL cipher list enable c. After "-" removes a cipher, a later term may
// add it again, but "!" excludes it permanently. Terms that begin with "+" or "@" match nothing, since they do not add
// ciphers.
func (c cipher) enabledBy(terms []string) (enabled bool) {
	for _, term := range terms {
		switch {
		case term[0] == '!' && c.matches(term[1:]):
			return false
		case term[0] == '-' && c.matches(term[1:]):
			enabled = false
		case c.matches(term):
			enabled = true
		}
	}
	return enabled
}

// parseCiphers converts the value of tls-ciphers, an OpenSSL cipher list, to the ids of the supported TLS 1.2 cipher
// suites that it enables. An empty list enables all of them. A list that enables none is an error.
func parseCiphers(list string) (ids []uint16, _ error) {
	terms := strings.FieldsFunc(list, func(r rune) bool { return strings.ContainsRune(":, ", r) })
	for _, c := range ciphers {
		if len(terms) == 0 || c.enabledBy(terms) {
			ids = append(ids, c.id)
		}
	}
	if len(ids) == 0 {
		return nil, errors.New("it must include an ECDHE cipher with AES-GCM or ChaCha20, such as EECDH+AESGCM")
	}
	return ids, nil
}

// listsAllSuites reports whether the value of tls-ciphersuites excludes none of the suites that Go always enables.
func listsAllSuites(args []string) bool {
	list := strings.Join(args, ":")
	return list == "" || !slices.ContainsFunc(
		[]uint16{tls.TLS_AES_128_GCM_SHA256, tls.TLS_AES_256_GCM_SHA384, tls.TLS_CHACHA20_POLY1305_SHA256},
		func(id uint16) bool { return !slices.Contains(strings.Split(list, ":"), tls.CipherSuiteName(id)) })
}
