package conf

import (
	"cmp"
	_ "embed"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/dict/maincf"
	"postraft/ops/route/restriction"
)

//go:embed syntax.txt
var syntaxText string

// namesByType gives, for each type of value, the names of the parameters that each daemon reads.
var namesByType = parseSyntax(syntaxText)

func parseSyntax(text string) map[string]map[string]string {
	names := make(map[string]map[string]string)
	for line := range dict.LogicalLines(strings.NewReader(text)) {
		if line.Comment {
			continue
		}
		fields := strings.Fields(string(line.Text))
		daemon, typ := fields[0], fields[1]
		if names[typ] == nil {
			names[typ] = make(map[string]string)
		}
		names[typ][daemon] = strings.Join(fields[2:], " ")
	}
	return names
}

// valueTypes lists the types of syntax.txt (mail_conf_bool.c, mail_conf_int.c and conv_time.c).
var valueTypes = []struct {
	name    string
	want    string
	isValid func(value string) bool
}{
	{"boolean", "yes or no", isBoolean},
	{"integer", "a whole number without a unit", func(value string) bool { return isNumber(value, -1<<63) }},
	{"positive-integer", "a whole number above 0 without a unit", func(value string) bool { return isNumber(value, 1) }},
	{"time", "a number with the unit s, m, h, d or w", func(value string) bool { return isTime(value, 0) }},
	{"positive-time", "a number above 0 with the unit s, m, h, d or w", func(value string) bool { return isTime(value, 1) }},
}

func isBoolean(value string) bool {
	return maincf.IsYes(value) || maincf.IsNo(value)
}

func isNumber(value string, minimum int64) bool {
	n, err := strconv.ParseInt(value, 10, 64)
	return err == nil && n >= minimum
}

// isTime reports whether a value is a number with an optional unit. Postfix ignores what follows the unit, as in "5min".
func isTime(value string, minimum int64) bool {
	unit := strings.IndexAny(value, "smhdw")
	if unit >= 0 {
		value = cmp.Or(value[:unit], "0")
	}
	return isNumber(value, minimum)
}

// keywordParameters lists the parameters whose words a daemon compares with a fixed set.
var keywordParameters = []struct {
	daemons   string
	parameter string
	keywords  string
}{
	{"all", "inet_protocols", "all ipv4 ipv6"},
	{"smtpd", "smtpd_tls_security_level", "none may encrypt fingerprint verify secure"},
	{"smtpd", "notify_classes", "2bounce bounce data delay policy protocol resource software"},
	{"smtpd", "unknown_address_tempfail_action", "defer defer_if_permit"},
	{"smtpd", "unknown_helo_hostname_tempfail_action", "defer defer_if_permit"},
	{"smtpd", "unverified_recipient_tempfail_action", "defer defer_if_permit"},
	{"smtpd", "unverified_sender_tempfail_action", "defer defer_if_permit"},
	{"smtpd pickup", "receive_override_options", "no_unknown_recipient_checks no_address_mappings no_header_body_checks no_milters"},
	{"postscreen", "postscreen_bare_newline_action", "ignore enforce drop"},
	{"postscreen", "postscreen_denylist_action", "ignore enforce drop"},
	{"postscreen", "postscreen_dnsbl_action", "ignore enforce drop"},
	{"postscreen", "postscreen_greet_action", "ignore enforce drop"},
	{"postscreen", "postscreen_non_smtp_command_action", "ignore enforce drop"},
	{"postscreen", "postscreen_pipelining_action", "ignore enforce drop"},
	{"cleanup", "canonical_classes", "envelope_sender envelope_recipient header_sender header_recipient"},
	{"cleanup", "masquerade_classes", "envelope_sender envelope_recipient header_sender header_recipient"},
	{"cleanup", "recipient_canonical_classes", "envelope_recipient header_recipient"},
	{"cleanup", "sender_canonical_classes", "envelope_sender header_sender"},
	{"cleanup local smtp lmtp", "propagate_unmatched_extensions", "canonical virtual alias forward include generic"},
	{"local", "allow_mail_to_commands", "alias forward include"},
	{"local", "allow_mail_to_files", "alias forward include"},
	{"smtp", "smtp_tls_security_level", "none may encrypt dane dane-only fingerprint verify secure"},
	{"lmtp", "lmtp_tls_security_level", "none may encrypt dane dane-only fingerprint verify secure"},
}

// checkSettings records the settings with which the daemon exits at startup.
func (s *Service) checkSettings() {
	// The parameters of all daemons are those of master(8), unless the service has options.
	if s == s.config.master || len(s.options) > 0 {
		s.checkSyntax("all")
		s.checkHostnames()
	}
	s.checkSyntax(s.command)

	switch s.command {
	case "smtpd":
		s.checkRestrictions()
	case "local":
		s.checkSizeLimit("mailbox_size_limit")
	case "virtual":
		s.checkSizeLimit("virtual_mailbox_limit")
		base, ok := s.lookup("virtual_mailbox_base")
		if ok && !strings.HasPrefix(base, "/") {
			s.addBadValue("virtual_mailbox_base", "an absolute path")
		}
	case "smtp", "lmtp":
		passwords := s.command + "_sasl_password_maps"
		if s.enabled(s.command+"_sasl_auth_enable") && s.Value(passwords) == "" {
			s.addFatal(passwords, s.command+"_sasl_auth_enable is on, but "+passwords+" is empty", "set "+passwords)
		}
	}
}

// checkSyntax records the parameters of a daemon whose values do not have the required form.
func (s *Service) checkSyntax(daemon string) {
	for _, typ := range valueTypes {
		for _, name := range strings.Fields(forDaemon(namesByType[typ.name], daemon)) {
			name = s.nameInVersion(name)
			value, ok := s.lookup(name)
			if ok && !typ.isValid(value) {
				s.addBadValue(s.nameAsWritten(name), typ.want)
			}
		}
	}

	for _, p := range keywordParameters {
		if !slices.Contains(strings.Fields(p.daemons), daemon) {
			continue
		}
		keywords := strings.Fields(p.keywords)
		name := s.nameInVersion(p.parameter)
		for _, word := range dict.Words(strings.ToLower(s.Value(name))) {
			if !slices.Contains(keywords, word) {
				s.addBadValue(s.nameAsWritten(name), "only the words "+strings.Join(keywords, ", "))
			}
		}
	}
}

// checkHostnames records the faults in the names of this host (mail_params_init).
func (s *Service) checkHostnames() {
	for _, parameter := range []string{"myhostname", "mydomain"} {
		name, ok := s.lookup(parameter)
		if ok && !mailaddr.IsHostname(name) {
			s.addBadValue(parameter, "a hostname without a dot at its end")
		}
	}
	if len(dict.Words(s.Value("myorigin"))) > 1 {
		s.addBadValue("myorigin", "a single domain")
	}
	relayhost := s.Value("relayhost")
	if relayhost != "" && strings.EqualFold(relayhost, s.Value("myhostname")) {
		s.addFatal("relayhost", "relayhost is the same as myhostname", "name another host, or none")
	}
}

// checkSizeLimit records a limit for mailboxes that one message could exceed. A limit of zero means none.
func (s *Service) checkSizeLimit(parameter string) {
	mailboxLimit, err := strconv.ParseInt(s.Value(parameter), 10, 64)
	if err != nil || mailboxLimit <= 0 {
		return
	}
	messageLimit, err := strconv.ParseInt(s.Value("message_size_limit"), 10, 64)
	if err != nil || (messageLimit > 0 && messageLimit <= mailboxLimit) {
		return
	}

	limit := strconv.FormatInt(messageLimit, 10)
	if messageLimit <= 0 {
		limit = "unlimited"
	}
	message := fmt.Sprintf("%s (%d) is smaller than message_size_limit (%s)", parameter, mailboxLimit, limit)
	s.addFatal(parameter, message, "raise "+parameter+", or set it to 0")
}

// checkRestrictions records the faults in the restriction lists and classes of smtpd(8) (smtpd_check_init).
func (s *Service) checkRestrictions() {
	classes := dict.Words(s.Value("smtpd_restriction_classes"))
	for _, class := range classes {
		if s.Value(class) == "" {
			s.addFatal("smtpd_restriction_classes", "the restriction class "+class+" has no definition",
				"define "+class+" in main.cf, or remove it from smtpd_restriction_classes")
		}
	}

	visited := make(map[string]bool)
	relay := restriction.RelayList.Parameter
	if !s.restrictsRelaying(relay, classes, visited) && !s.restrictsRelaying(restriction.RecipientList.Parameter, classes, visited) {
		s.addFatal(relay, "neither smtpd_relay_restrictions nor smtpd_recipient_restrictions prevents an open relay",
			"add reject_unauth_destination")
	}

	for _, list := range s.restrictionLists() {
		for _, r := range list.Parse(s.Value(list.Parameter)) {
			s.checkRestriction(list, r, classes)
		}
	}
}

// checkRestriction records a restriction that defers all mail that reaches it.
func (s *Service) checkRestriction(list restriction.List, r restriction.Restriction, classes []string) {
	problem := Problem{
		Kind:      InvalidConfig,
		Parameter: list.Parameter,
	}
	switch {
	case r.LacksArgument():
		problem.Message = fmt.Sprintf("%s in %s is not followed by type:name", r.Name, list.Parameter)
		problem.Hint = "add the table or server"
	case s.Replacement(r.Name) != "":
		problem.Message = fmt.Sprintf("%s in %s was removed in Postfix 3.9", r.Name, list.Parameter)
		problem.Hint = "use " + s.Replacement(r.Name)
	case r.Kind == restriction.NotBuiltIn && !slices.Contains(classes, r.Spelling) && !s.MayHaveRestriction(r.Name):
		problem.Message = fmt.Sprintf("%q in %s is neither a restriction nor a restriction class", r.Spelling, list.Parameter)
		problem.Hint = "correct the name, or list it in smtpd_restriction_classes"
	default:
		return
	}
	s.add(problem)
}

// MayHaveRestriction reports whether a lower-case name that package restriction does not know could be a restriction of
// a later version of Postfix.
func (s *Service) MayHaveRestriction(name string) bool {
	prefix, _, _ := strings.Cut(name, "_")
	looksBuiltIn := prefix == "check" || prefix == "permit" || prefix == "reject"
	return looksBuiltIn && s.atLeast(3, 12)
}

// restrictsRelaying reports whether the restriction list or class in a parameter contains a restriction that can refuse
// to relay mail (has_required in smtpd_check.c). It adds the parameters that it reads to visited, to break cycles.
func (s *Service) restrictsRelaying(parameter string, classes []string, visited map[string]bool) bool {
	visited[parameter] = true
	for _, r := range restriction.RelayList.Parse(s.Value(parameter)) {
		if r.WarnOnly {
			continue
		}
		switch r.Name {
		case "permit":
			return false
		case "reject_unauth_destination", "defer_unauth_destination", "check_relay_domains",
			"reject", "defer", "defer_if_permit":
			return true
		}
		isUnvisitedClass := slices.Contains(classes, r.Spelling) && !visited[r.Spelling]
		if isUnvisitedClass && s.restrictsRelaying(r.Spelling, classes, visited) {
			return true
		}
	}
	return false
}

// restrictionLists returns the lists of smtpd(8), and one for each restriction class.
func (s *Service) restrictionLists() []restriction.List {
	lists := restriction.Lists()
	for _, name := range dict.Words(s.Value("smtpd_restriction_classes")) {
		class := restriction.RecipientList
		class.Parameter = name
		lists = append(lists, class)
	}
	return lists
}

// forDaemon returns the names that a map lists for a daemon, deriving those of lmtp(8) from smtp(8).
func forDaemon(names map[string]string, command string) string {
	if command == "lmtp" {
		return strings.ReplaceAll(names["smtp"], "smtp_", "lmtp_")
	}
	return names[command]
}
