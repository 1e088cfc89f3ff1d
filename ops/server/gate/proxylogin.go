package gate

import (
	"crypto/subtle"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"

	"postraft/dict/base/private"
	"postraft/ops/api"
	"postraft/ops/service/auth"
)

// minProxySecret is the length of the shortest secret of a proxy, in bytes.
const minProxySecret = 32

// A ProxyLogin says how a reverse proxy names the person whom it has authenticated. Any client can send such a header, so it only
// counts beside a secret in api.ProxySecretHeader. It is safe for concurrent use.
type ProxyLogin struct {
	Header     string // has the name of the person
	SecretFile string // has one secret per line, so that it can be rotated

	secrets atomic.Pointer[[]string]
}

// Load reads the secrets. Until it has succeeded, and after it has failed, no secret is accepted.
func (p *ProxyLogin) Load() error {
	secrets, err := readProxySecrets(p.SecretFile)
	p.secrets.Store(&secrets)
	if err != nil {
		return api.Errorf(api.Config, "read the secret of the proxy: %v", err)
	}
	return nil
}

func readProxySecrets(path string) ([]string, error) {
	text, err := private.ReadText(path)
	if err != nil {
		return nil, err
	}
	var secrets []string
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		if len(line) < minProxySecret {
			return nil, fmt.Errorf("%s has a secret of less than %d characters; create one with: openssl rand -hex 32", path, minProxySecret)
		}
		secrets = append(secrets, line)
	}
	if len(secrets) == 0 {
		return nil, fmt.Errorf("%s has no secret; create one with: openssl rand -hex 32", path)
	}
	return secrets, nil
}

// person returns the name that the proxy vouches for, or "" if a request has none. p may be nil.
func (p *ProxyLogin) person(header http.Header) (string, error) {
	proof := header.Get(api.ProxySecretHeader)
	if p == nil || proof == "" || header.Get(p.Header) == "" {
		return "", nil
	}
	if !p.accepts(proof) {
		return "", errWrongProxySecret
	}
	// A proxy that appends its header, instead of replacing the client's, must not let the client choose.
	if len(header.Values(p.Header)) > 1 {
		return "", auth.Denied("the request has the header %s twice; the proxy must replace it", p.Header)
	}
	return header.Get(p.Header), nil
}

var errWrongProxySecret = auth.Denied("the header %s does not have the secret of the proxy", api.ProxySecretHeader)

func (p *ProxyLogin) accepts(proof string) bool {
	secrets := p.secrets.Load()
	if secrets == nil {
		return false
	}
	matches := 0
	for _, secret := range *secrets {
		matches |= subtle.ConstantTimeCompare([]byte(secret), []byte(proof))
	}
	return matches == 1
}
