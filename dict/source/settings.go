package source

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// A source that a migration has made replaces Postfix's own queries, so a setting that the source disregards can lose recipients. Often
// nothing shows that at first: with chase_referrals = yes, all answers are equal until somebody adds a referral. This file therefore
// lists the settings that are known to be honoured, and reports all others, whatever the server has at the moment.

const (
	commonSettings = "result_format domain expansion_limit " + secretValuesSetting

	sqlSettings = "hosts user password dbname query dump_query select_field table where_field additional_conditions " +
		"idle_interval retry_interval"

	mysqlSettings = "charset option_file option_group require_result_set " +
		"tls_cert_file tls_key_file tls_CAfile tls_CApath tls_ciphers tls_verify_cert"

	pgsqlSettings = "encoding select_function"

	ldapSettings = "server_host server_port timeout version search_base scope dereference chase_referrals " +
		"query_filter dump_filter key_attribute key_prefix size_limit recursion_limit result_filter " +
		"result_attribute special_result_attribute terminal_result_attribute leaf_result_attribute " +
		"bind bind_dn bind_pw sasl_mechs sasl_realm sasl_authz_id sasl_minssf " +
		"start_tls tls_ca_cert_dir tls_ca_cert_file tls_cert tls_key tls_require_cert tls_random_file tls_cipher_suite " +
		"debuglevel cache cache_expiry cache_size"
)

// knownSettings returns the names of the settings that a reading honours, or that cannot change an answer.
func knownSettings(kind string) []string {
	switch kind {
	case kindMySQL:
		return strings.Fields(commonSettings + " " + sqlSettings + " " + mysqlSettings)
	case kindPgSQL:
		return strings.Fields(commonSettings + " " + sqlSettings + " " + pgsqlSettings)
	default:
		return strings.Fields(commonSettings + " " + ldapSettings)
	}
}

// noticeUncertainSettings adds a notice for each setting with which Postfix may get other answers than a reading does.
func (f *file) noticeUncertainSettings() {
	known := knownSettings(f.kind)
	for _, name := range slices.Sorted(maps.Keys(f.settings)) {
		// A line without a proper name may be a part of a password, and must not be quoted.
		if !slices.Contains(known, name) && isSettingName(name) && f.settings[name] != "" {
			f.notice("postraft does not know the setting %s", name)
		}
	}

	switch f.kind {
	case kindLDAP:
		if f.isYes("chase_referrals") {
			f.notice(referralsNotChased)
		}
	case kindPgSQL:
		f.noticeCharacterSet("encoding", f.settings["encoding"])
	case kindMySQL:
		options, _ := f.mysqlOptions() // The login reports an unreadable option file.
		f.noticeCharacterSet("charset", f.settings["charset"])
		f.noticeCharacterSet("default-character-set in my.cnf", options["default-character-set"])
		if options["init-command"] != "" {
			f.notice("init-command in my.cnf has no effect")
		}
	}
}

const referralsNotChased = "chase_referrals has no effect: the entries behind a referral are missing, and need a table of their own"

// noticeCharacterSet adds a notice unless a setting is empty or selects UTF-8. Whether Postfix applies it depends on its version, and on
// that of its client library.
func (f *file) noticeCharacterSet(setting, value string) {
	name := strings.ReplaceAll(strings.ToLower(value), "-", "")
	if name != "" && !strings.HasPrefix(name, "utf8") {
		f.notice("%s is %s, so Postfix may find other non-ASCII addresses than postraft does", setting, value)
	}
}

func isSettingName(name string) bool {
	return name != "" && strings.Trim(strings.ToLower(name), "abcdefghijklmnopqrstuvwxyz_") == ""
}

// randomFunction matches a call of the function for random numbers in MySQL and in PostgreSQL.
var randomFunction = regexp.MustCompile(`(?i)\b(rand|random)\s*\(`)

// ChoosesAtRandom reports whether the query of a source that IsFallback can give different answers for the same rows. The fallback copy
// then gives no answer for the keys for which it has seen that.
func (s Source) ChoosesAtRandom() bool {
	f, _, err := s.openFallback()
	return err == nil && randomFunction.MatchString(f.settings["query"])
}
