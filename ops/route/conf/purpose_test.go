package conf_test

import (
	"strings"
	"testing"

	"postraft/ops/route/conf"
)

// TestHoldsPasswords ensures that the users of a table decide, and its name only if it has none.
func TestHoldsPasswords(t *testing.T) {
	for tableAndUsers, want := range map[string]bool{
		"logins lmtp_sasl_password_maps":                                 true,
		"logins sender_dependent_relayhost_maps smtp_sasl_password_maps": true,
		"certificates tls_server_sni_maps":                               true,
		"Relay_Passwd":                                                   true,
		"sasl":                                                           true,
		"sasl_access check_sasl_access":                                  false,
		"partners unknown_maps":                                          false,
		"unused":                                                         false,
	} {
		words := strings.Fields(tableAndUsers)
		if got := conf.HoldsPasswords(words[0], words[1:]); got != want {
			t.Errorf("%s: got %t", tableAndUsers, got)
		}
	}
}

// TestServesOnlySenders ensures that a table does not count if any mail goes to its values, or if it has no known user.
func TestServesOnlySenders(t *testing.T) {
	for users, want := range map[string]bool{
		"smtpd_sender_login_maps":                    true,
		"sender_canonical_maps":                      true,
		"sender_canonical_maps smtp_generic_maps":    false,
		"lmtp_generic_maps":                          false,
		"smtpd_sender_login_maps virtual_alias_maps": false,
		"canonical_maps":                             false,
		"recipient_canonical_maps":                   false,
		"sender_bcc_maps":                            false,
		"":                                           false,
	} {
		if got := conf.ServesOnlySenders(strings.Fields(users)); got != want {
			t.Errorf("%q: got %t", users, got)
		}
	}
}
