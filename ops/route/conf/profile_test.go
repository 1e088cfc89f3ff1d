package conf_test

import (
	"encoding/json"
	"strings"
	"testing"
)

// TestProfile_HidesInlinePasswords ensures that no password in the name of a table is published, wherever it stands among other tables.
func TestProfile_HidesInlinePasswords(t *testing.T) {
	tables := []string{
		"static:user:secret1",
		"inline:{relay=user:secret2}",
		"unionmap:{proxy:raft:logins,static:user:secret3}",
		"pipemap:{proxy:raft:logins,hash:/etc/postfix/logins}",
		"unionmap:{static:user:secret4,pipemap:{proxy:raft:logins,inline:{a=secret5}}}",
	}
	for _, first := range tables {
		for _, second := range tables {
			maps := first + ", " + second
			profile := load(t, "smtp_sasl_password_maps="+maps+"\nproxy_read_maps=proxy:raft:logins, "+maps, "").Profile()
			published, err := json.Marshal(profile)
			if err != nil {
				t.Fatal(err)
			}
			if strings.Contains(string(published), "secret") || !strings.Contains(string(published), "proxy:raft:logins") {
				t.Errorf("for %s, the profile has %q", maps, profile.Parameters)
			}
		}
	}
}
