package catalog_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"postraft/ops/postfix/catalog"
	"postraft/proxy/postcmd"
)

// TestOf_Cautious ensures that nothing is assumed about a use whose keys and values the catalog does not know.
func TestOf_Cautious(t *testing.T) {
	for _, use := range []catalog.Use{
		{Parameter: "future_recipient_maps"},
		{Parameter: "smtpd_recipient_restrictions", Restriction: "check_future_access"},
		{Parameter: "virtual_alias_maps", InPipeline: true},
	} {
		entry := catalog.Of(use)
		if entry.Role != catalog.Other || entry.Keys != catalog.UnknownKeys || entry.Tenant != catalog.NoRights {
			t.Errorf("%+v has the entry %+v", use, entry)
		}
	}
}

// TestParameters_Consistent ensures that no parameter has two rows, and that each rejection names an address class.
func TestParameters_Consistent(t *testing.T) {
	all := catalog.Parameters(func(catalog.Entry) bool { return true })
	for i, parameter := range all {
		if slices.Contains(all[:i], parameter) {
			t.Errorf("%s has two rows", parameter)
		}
		entry := catalog.Named(parameter)
		hasClass := catalog.Named(entry.Class).Role == catalog.Domains
		if hasClass != (entry.Miss == catalog.RejectsRecipient) || len(entry.Readers) == 0 {
			t.Errorf("%s has the entry %+v", parameter, entry)
		}
	}
}

// TestLists_InstalledPostfix ensures that the catalog has each parameter for which the installed Postfix approves proxy:.
func TestLists_InstalledPostfix(t *testing.T) {
	if _, err := os.Stat(postcmd.PostfixCommand("postconf")); err != nil {
		t.Skip("needs Postfix")
	}
	defaults, err := postcmd.Postconf(t.Context(), "", "-d")
	if err != nil {
		t.Fatal(err)
	}
	approved := regexp.MustCompile(`\w+`).FindAllString(defaults["proxy_read_maps"]+" "+defaults["proxy_write_maps"], -1)
	if len(approved) == 0 {
		t.Fatal("Postfix approves no parameter")
	}
	for _, parameter := range approved {
		needsRow := !strings.HasSuffix(parameter, "_restrictions") && !strings.HasPrefix(parameter, "default_")
		if needsRow && !catalog.Lists(parameter) {
			t.Errorf("the catalog lacks %s", parameter)
		}
	}
}

func TestHoldSecrets(t *testing.T) {
	for use, want := range map[catalog.Use]bool{
		{Parameter: "smtp_sasl_password_maps"}:                                          true,
		{Parameter: "lmtp_sasl_password_maps", InPipeline: true}:                        true,
		{Parameter: "tls_server_sni_maps"}:                                              true,
		{Parameter: "future_key_maps"}:                                                  true,
		{Parameter: "smtpd_recipient_restrictions", Restriction: "check_future_access"}: true,
		{Parameter: "virtual_alias_maps"}:                                               false,
		{Parameter: "virtual_alias_maps", InPipeline: true}:                             false,
		{Parameter: "insiders_only", Restriction: "check_sender_access"}:                false,
	} {
		if got := catalog.HoldSecrets(use); got != want {
			t.Errorf("%+v: got %v, want %v", use, got, want)
		}
	}
	if catalog.HoldSecrets(catalog.Use{Parameter: "approved_maps"}, catalog.Use{Parameter: "transport_maps"}) {
		t.Error("a variable makes a table of transports secret")
	}
	if !catalog.HoldSecrets(catalog.Use{Parameter: "transport_maps"}, catalog.Use{Parameter: "tls_server_sni_maps"}) {
		t.Error("a second use makes private keys public")
	}
	passwords := catalog.Use{Parameter: "smtp_sasl_password_maps"}
	relayhosts := catalog.Use{Parameter: "sender_dependent_relayhost_maps"}
	if !catalog.HoldSecrets(passwords, relayhosts) || !catalog.HoldSecrets(relayhosts, passwords) {
		t.Error("a second use makes passwords public")
	}
}

// TestValidatesRecipients ensures that a transport table counts only if it also lists domains.
func TestValidatesRecipients(t *testing.T) {
	for parameters, want := range map[string]bool{
		"":                             true,
		"virtual_mailbox_maps":         true,
		"virtual_alias_maps":           true,
		"transport_maps":               false,
		"transport_maps relay_domains": true,
		"sender_bcc_maps":              false,
	} {
		var uses []catalog.Use
		for parameter := range strings.FieldsSeq(parameters) {
			uses = append(uses, catalog.Use{Parameter: parameter})
		}
		if got := catalog.ValidatesRecipients(uses...); got != want {
			t.Errorf("%q: got %t, want %t", parameters, got, want)
		}
	}
}
