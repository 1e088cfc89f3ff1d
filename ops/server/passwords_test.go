package server

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"postraft/ops/api"
	"postraft/ops/opstest"
)

// TestPrivacy_Passwords takes a token for all tables through every route and page. It ensures that no reply has a key or a value of a
// table of passwords, even if Postfix also uses that table to route mail.
func TestPrivacy_Passwords(t *testing.T) {
	t.Parallel()
	const passwords = "smtp_sasl_auth_enable = yes\nsmtp_sasl_password_maps = proxy:raft:logins\n"
	for name, mainCF := range map[string]string{
		"one use":  passwords,
		"two uses": passwords + "transport_maps = proxy:raft:logins\n",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newMatrixWith(t, mainCF, func(*serverOptions) {})
			// The check reports the key of the login that has no user name.
			opstest.Import(t, m.node, "logins", opstest.Pairs("[hiddenword.example]", ":x", "b@y.org", "relay:hiddenword"))
			m.addCaller("general", api.Token{Write: true, Manage: true, Admin: true})
			m.addCaller("named", api.Token{Tables: []string{"logins"}})
			before := m.versionsOf("logins")

			rows := privacyRows()
			rows["GET trace"] = matrixRow{target: "/v1/route?address=a@my.org"}
			for _, pattern := range slices.Sorted(maps.Keys(rows)) {
				method, _, _ := strings.Cut(pattern, " ")
				aimed, _ := rows[pattern].aimedAt("logins")
				for _, row := range []matrixRow{rows[pattern], aimed} {
					_, reply, _ := m.send("general", method, row)
					if strings.Contains(reply, "hiddenword") {
						t.Errorf("%s %s shows an entry: %.600s", method, row.target, reply)
					}
				}
			}
			if after := m.versionsOf("logins"); after != before {
				t.Errorf("%s has become %s", before, after)
			}
			if _, reply, _ := m.send("named", "GET", matrixRow{target: "/v1/find?text=word"}); !strings.Contains(reply, "relay:hiddenword") {
				t.Errorf("the token that names the table gets %s", reply)
			}
		})
	}
}
