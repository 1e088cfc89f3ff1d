package apicert_test

import (
	"crypto/tls"
	"slices"
	"testing"
	"time"

	"postraft/ops/api"
	"postraft/ops/server/apicert"
)

// presented returns the fingerprint of the certificate for a client that offers the given protocols.
func presented(t *testing.T, cert apicert.Certificate, protocols ...string) string {
	t.Helper()
	pair, err := cert.ForClient(&tls.ClientHelloInfo{SupportedProtos: protocols})
	if err != nil {
		t.Fatal(err)
	}
	return api.Fingerprint(pair.Certificate[0])
}

// TestCertificate_Renew ensures that browsers get a new certificate only when they need one, and that the pinned one never changes.
func TestCertificate_Renew(t *testing.T) {
	const day = 24 * time.Hour
	created := time.Date(2030, 1, 31, 0, 0, 0, 0, time.UTC)
	tests := map[string]struct {
		age      time.Duration
		required []string
		optional []string
		want     []string // the names of the new certificate; nil if there is none
	}{
		"31 days left":      {age: 793 * day, required: []string{"mx.example"}},
		"29 days left":      {age: 795 * day, required: []string{"mx.example"}, want: []string{"mx.example"}},
		"not valid yet":     {age: -day, required: []string{"mx.example"}, want: []string{"mx.example"}},
		"new optional name": {required: []string{"mx.example"}, optional: []string{"192.0.2.1"}},
		"new required name": {
			required: []string{"api.example"},
			optional: []string{"192.0.2.1"},
			want:     []string{"api.example", "mx.example", "192.0.2.1"},
		},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			cert := apicert.SelfSigned(t.TempDir())
			if err := cert.Renew(created, []string{"mx.example"}, nil); err != nil {
				t.Fatal(err)
			}
			pinned := cert.Fingerprint()
			if err := cert.Renew(created.Add(test.age), test.required, test.optional); err != nil {
				t.Fatal(err)
			}

			if presented(t, cert) != pinned {
				t.Error("postraft's own client gets another certificate")
			}
			var got []string
			if presented(t, cert, "http/1.1") != pinned {
				got = cert.State("mx.example:443").Names
			}
			if !slices.Equal(got, test.want) {
				t.Errorf("the new certificate has the names %q, want %q", got, test.want)
			}
		})
	}
}
