package server

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"postraft/ops/api"
	"postraft/ops/opstest"
)

const (
	userHeader  = "X-Forwarded-User"
	proxySecret = "0123456789abcdef0123456789abcdef"
)

func newProxyLogin(t *testing.T) *ProxyLogin {
	login := &ProxyLogin{Header: userHeader, SecretFile: filepath.Join(t.TempDir(), "secret")}
	if err := os.WriteFile(login.SecretFile, []byte("# the next one\n"+strings.Repeat("n", 32)+"\n"+proxySecret+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := login.Load(); err != nil {
		t.Fatal(err)
	}
	return login
}

// asPerson returns the header with which the proxy names a person.
func asPerson(name string, more ...string) []string {
	return append([]string{userHeader, name, api.ProxySecretHeader, proxySecret}, more...)
}

func TestProxyLogin_NeedsProofAndToken(t *testing.T) {
	t.Parallel()
	login := newProxyLogin(t)
	node := opstest.NewNode(t, nil)
	local, r := serveRemote(t, node, func(opts *serverOptions) { opts.Proxy = login })
	token(t, local, api.Token{Name: "anna+mail@example.com", Write: true})
	anna := asPerson("Anna+Mail@EXAMPLE.COM")

	r.wants(200, `"changed":true`, "PUT", entryPath("t", "k"), `{"value":"v"}`, anna...)
	r.wants(200, `"token":"anna+mail@example.com"`, "GET", "/v1/tables/t/history?key=k", "", anna...)
	if status, page, _ := r.do("GET", "/", "", anna...); status != 200 || strings.Contains(page, "Log out") {
		t.Errorf("status %d: %s", status, page)
	}
	r.wants(403, "", "POST", "/tables/t/entry", "key=new&value=x", form("", asPerson(anna[1], "Sec-Fetch-Site", "cross-site")...)...)
	r.wants(403, "no token has that name", "GET", "/", "", asPerson("bob@example.com")...)
	r.wants(403, "secret of the proxy", "GET", "/v1/tables", "", userHeader, anna[1], api.ProxySecretHeader, proxySecret[1:])

	// The bearer token of a login service is ignored, but one of postraft's own counts even beside the word of the proxy.
	const jwt = "Bearer eyJhbGciOiJSUzI1NiJ9.eyJzdWIiOiI0NzExIn0.c2lnbmF0dXJl"
	reader := "Bearer " + token(t, local, api.Token{Name: "reader"})
	r.wants(200, "", "PUT", entryPath("t", "k"), `{"value":"w"}`, asPerson(anna[1], "Authorization", jwt)...)
	r.wants(403, "", "PUT", entryPath("t", "k"), `{"value":"w"}`, asPerson(anna[1], "Authorization", reader)...)
	r.wants(401, "", "GET", "/v1/tables", "", userHeader, anna[1], "Authorization", jwt)

	_, withoutProxy := serveRemote(t, node, nil)
	withoutProxy.wants(401, "", "GET", "/v1/tables", "", anna...)

	if err := os.WriteFile(login.SecretFile, []byte("short\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := login.Load(); err == nil {
		t.Error("a short secret is accepted")
	}
	r.wants(403, "secret of the proxy", "GET", "/v1/tables", "", anna...)
}

// TestProxyLogin_BareNameOfDelegate ensures that the administrator of a domain can name a script's token freely, but creates logins only
// within the domain.
func TestProxyLogin_BareNameOfDelegate(t *testing.T) {
	t.Parallel()
	local, r := serveRemote(t, opstest.NewNode(t, nil), func(opts *serverOptions) { opts.Proxy = newProxyLogin(t) })
	delegate := r.as(local, api.Token{Name: "shop", Admin: true, Domains: []string{"shop.example"}})
	r.wants(200, "", "GET", "/v1/tables", "", asPerson("shop")...)
	for name, status := range map[string]int{"ceo": 403, "shop.example": 403, "kim@shop.example": 200} {
		_, reply, _ := delegate.do("POST", "/v1/tokens", `{"name":"`+name+`","domains":["shop.example"]}`)
		secret := name + regexp.MustCompile(`\.[A-Z2-7]{26,}`).FindString(reply)
		delegate.wants(200, "", "PATCH", "/v1/tokens/"+name, `{"admin":true}`)
		r.wants(200, "", "GET", "/v1/tables", "", "Authorization", "Bearer "+secret)
		r.wants(status, "", "GET", "/v1/tables", "", asPerson(name)...)
	}
}
