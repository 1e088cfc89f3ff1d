package server

import (
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"testing"
	"time"

	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/server/apicert"
)

// TestOwnCertificate_Renew ensures that a pinned fingerprint outlasts an upgrade and each renewal, and that browsers get a new
// certificate with the same key only when there is a reason.
func TestOwnCertificate_Renew(t *testing.T) {
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c, now := apicert.SelfSigned(t.TempDir()), time.Now()
	check(c.Renew(now, []string{"mx1"}, nil))
	first, err := c.Load()
	check(err)
	key := first.PrivateKey.(crypto.Signer)
	first.Leaf.NotAfter = now.AddDate(10, 0, 0) // a stored certificate may last this long
	der, err := x509.CreateCertificate(rand.Reader, first.Leaf, first.Leaf, key.Public(), key)
	check(err)
	text, err := os.ReadFile(c.Cert)
	check(err)
	keyBlock, _ := pem.Decode(text)
	text = append(pem.EncodeToMemory(keyBlock), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	check(os.WriteFile(c.Cert, text, 0o600))

	ln, err := ListenTLS(t.Context(), "127.0.0.1:0", c)
	check(err)
	reply := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(api.VersionHeader, api.Version)
		io.WriteString(w, "{}")
	}
	server := &httptest.Server{Listener: ln, Config: &http.Server{Handler: http.HandlerFunc(reply)}}
	server.Start()
	defer server.Close()
	address, pin, seen := ln.Addr().String(), api.Fingerprint(der), api.Fingerprint(der)
	step := func(what string, days int, name string, renewed bool) {
		t.Helper()
		check(c.Renew(now.AddDate(0, 0, days), []string{name}, nil))
		_, err := client.NewRemote("https://"+address, "token", pin, time.Minute).Status(t.Context())
		check(err)
		browser, err := tls.Dial("tcp", address, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"http/1.1"}})
		check(err)
		defer browser.Close()
		leaf, state := browser.ConnectionState().PeerCertificates[0], c.State(address)
		if got := api.Fingerprint(leaf.Raw); (got != seen) != renewed || got != state.Fingerprint || c.Fingerprint() != pin {
			t.Fatalf("%s: a browser sees %s after %s; status shows %s and %+v", what, got, seen, c.Fingerprint(), state)
		}
		seen = state.Fingerprint
		check(first.Leaf.CheckSignature(leaf.SignatureAlgorithm, leaf.RawTBSCertificate, leaf.Signature))
		if renewed && (leaf.VerifyHostname("mx1.example.com") != nil || leaf.NotAfter.Sub(leaf.NotBefore) > 825*24*time.Hour) {
			t.Errorf("%s: %+v", what, state)
		}
	}
	step("upgrade", 0, "mx1.example.com", false)
	check(exec.Command("sh", "-c", c.State(address).Renew).Run())
	step("the operator asks", 0, "mx1.example.com", true)
	step("DNS is down", 700, "mx1", false)
	step("the end is near", 800, "mx1", true)
	step("new address", 801, "192.0.2.1", true)
	step("same address", 802, "192.0.2.1", false)
}
