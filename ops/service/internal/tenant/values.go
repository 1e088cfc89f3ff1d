package tenant

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"postraft/dict/mailaddr"
	"postraft/ops/postfix/catalog"
	"postraft/ops/postfix/localtarget"
)

var (
	errControl     = errors.New("the value has a control character")
	errLocalTarget = errors.New("the value names a command, a file or an :include: list")
	errDisconnect  = errors.New("the codes 421 and 521 close the connection, also for the recipients of other domains")
	errAction      = errors.New("the value is none of the actions OK, DUNNO, REJECT, DEFER, INFO, WARN, 4xx and 5xx")
	errSenderOK    = errors.New("OK for a sender skips the checks for the recipients of all domains")
	errRestriction = errors.New("the value is a restriction, which can affect the recipients of other domains")
	errTransport   = errors.New("the value is none of the transports smtp, relay, lmtp, error, retry and discard over the network")
	errMailbox     = errors.New("the value is neither OK nor a path below the directory that is named after the key's domain")
)

var (
	// messageActions are the actions of access(5) that apply to the whole message, and so to its other recipients.
	messageActions = []string{"REDIRECT", "FILTER", "HOLD", "DISCARD", "BCC", "PREPEND"}

	// recipientActions affect only the current recipient, and never admit one.
	recipientActions = []string{"DUNNO", "REJECT", "DEFER", "DEFER_IF_REJECT", "DEFER_IF_PERMIT", "INFO", "WARN"}

	// networkTransports deliver to other hosts. The empty name keeps the default transport.
	networkTransports = []string{"", "smtp", "relay", "lmtp"}

	// textTransports take a text instead of a destination.
	textTransports = []string{"error", "retry", "discard"}
)

var (
	replyCode = regexp.MustCompile(`^[45]\d\d$`)

	// restriction matches the start of a list of smtpd(8) restrictions.
	restriction = regexp.MustCompile(`(?i)^[\s,]*(permit|(permit|reject|check|warn_if)_\w+|sleep)([\s,]|$)`)

	// transportName matches the start of a transport(5) result.
	transportName = regexp.MustCompile(`^[\w.-]*:`)
)

// checkAnyValue refuses what a tenant may write to no table. It does not rely on main.cf, because another relay, or an option in
// master.cf, may use the table in another way.
func checkAnyValue(value string) error {
	if strings.ContainsFunc(value, func(r rune) bool { return r != '\t' && unicode.IsControl(r) }) {
		return errControl
	}
	action, _ := cutAction(value)
	if slices.Contains(messageActions, action) {
		return fmt.Errorf("%s affects the whole message, including the copies for other domains", action)
	}
	if action == "421" || action == "521" {
		return errDisconnect
	}
	if localtarget.IsIn(value) {
		return errLocalTarget
	}
	return nil
}

// cutAction splits a value as smtpd(8) does, and returns the first word in capitals.
func cutAction(value string) (action, text string) {
	value = strings.TrimLeft(value, " \t")
	end := strings.IndexAny(value, " \t")
	if end < 0 {
		end = len(value)
	}
	return strings.ToUpper(value[:end]), strings.TrimSpace(value[end:])
}

// checkAction allows only the actions of access(5) that concern the current recipient. Restrictions and restriction classes are
// not among them, because they can lead to any action.
func checkAction(value string, rights catalog.TenantRights) error {
	action, text := cutAction(value)
	// Postfix takes a value of only digits for OK.
	permits := action == "OK" || text == "" && strings.Trim(action, "0123456789") == ""
	switch {
	case permits && rights == catalog.OwnRejections:
		return errSenderOK
	case permits, slices.Contains(recipientActions, action), replyCode.MatchString(action):
		return nil
	default:
		return errAction
	}
}

// checkTransport allows only delivery over the network. Other transports run commands or write to the mailboxes of this host.
func checkTransport(value string) error {
	name, destination, _ := strings.Cut(strings.TrimSpace(value), ":")
	if slices.Contains(textTransports, name) {
		return nil
	}
	if !slices.Contains(networkTransports, name) || strings.Contains(strings.ToLower(destination), "unix:") {
		return errTransport
	}
	return nil
}

// checkMailbox keeps the mailbox of an address inside the directory of its domain.
func checkMailbox(key, value string) error {
	if strings.EqualFold(value, "OK") {
		return nil
	}
	domain := mailaddr.KeyDomain(key)
	path := strings.Split(value, "/")
	if len(path) < 2 || path[0] != domain || slices.Contains(path, "..") {
		return errMailbox
	}
	return nil
}

// checkUnknownValue applies the rules of the use that the value itself suggests.
func checkUnknownValue(value string) error {
	if restriction.MatchString(value) {
		return errRestriction
	}
	if transportName.MatchString(value) {
		return checkTransport(value)
	}
	return nil
}
