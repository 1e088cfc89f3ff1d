package route

import (
	"fmt"
	"net/netip"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"postraft/dict"
	"postraft/ops/route/internal/mailaddr"
)

// maxFieldLength is the maximum length of a Mail field, in bytes. An SMTP command with such an address still fits
// within Postfix's default line_length_limit.
const maxFieldLength = 1000

// nullSender is how SMTP spells the empty sender address of a bounce.
const nullSender = "<>"

// A Mail describes the message to trace. The addresses may have display names and angle brackets.
type Mail struct {
	// To is the recipient address. It is required.
	To string

	// From is the sender address, or "<>" for the null sender. If it is empty, checks of the sender are skipped.
	From string

	// Client is the SMTP client, as IP or NAME[IP]. If it is empty, the client is assumed to be outside mynetworks, and
	// other checks of the client are skipped.
	Client string

	// Helo is the name with which the client greets. If it is empty, checks of that name are skipped.
	Helo string

	// Login is the name under which the client has authenticated with SASL. If it is empty, the client has not.
	Login string

	// Service is the name, name/type or port of the master.cf service that the client connects to. If it is empty, that
	// is port 25, or the submission service for a Login that port 25 does not allow.
	Service string

	// ConfigDir tells an agent which of its Postfix instances to ask. A Tracer has only one, and ignores it.
	ConfigDir string
}

// An envelope is a validated Mail. Its addresses have no display names or angle brackets.
type envelope struct {
	recipient string
	sender    string // empty for the null sender, and if hasSender is false
	hasSender bool   // the caller specified a sender, which may be the null sender
	peer
}

// A peer is the other end of an SMTP session.
type peer struct {
	client   smtpClient
	helo     string // empty if it is not known
	login    string // empty unless the client wants to authenticate
	isFilter bool   // the client is a content filter that returns a message
}

// describe returns a phrase for Result.Assumes.
func (p peer) describe() string {
	text := "a client outside mynetworks"
	if p.client.specified() {
		text = "a client at " + p.client.addr.String()
	}
	if p.client.name != "" {
		text = "a client at " + p.client.name + "[" + p.client.addr.String() + "]"
	}
	if p.login == "" {
		return text + " that has not logged in"
	}
	return text + " that logs in as " + p.login
}

// An smtpClient is the host that sends the message. The zero value is an unspecified host outside mynetworks.
type smtpClient struct {
	addr netip.Addr
	name string // the verified hostname; empty if the caller gave only an IP address

	trusted bool // the client is assumed to be in mynetworks
}

// unknownClientName is Postfix's name for a client whose address it has not resolved.
const unknownClientName = "unknown"

// localClient is a program on this host.
var localClient = smtpClient{
	addr: netip.AddrFrom4([4]byte{127, 0, 0, 1}),
	name: "localhost",
}

// hasVerifiedName reports whether the DNS is known to confirm the name of the client.
func (c smtpClient) hasVerifiedName() bool {
	return c.name != "" && c.name != unknownClientName
}

// specified reports whether the caller said which host the client is.
func (c smtpClient) specified() bool {
	return c.addr.IsValid()
}

// parseEnvelope validates m. Its errors wrap dict.ErrBadSource.
func parseEnvelope(m Mail) (envelope, error) {
	for _, field := range []string{m.To, m.From, m.Client, m.Helo, m.Login, m.Service} {
		if !fitsSMTPCommand(field) {
			return envelope{}, fmt.Errorf("want an address or name of at most %d bytes of UTF-8, without control characters: %w",
				maxFieldLength, dict.ErrBadSource)
		}
	}

	recipient := Bare(m.To)
	if recipient == "" {
		return envelope{}, fmt.Errorf("the address is empty: %w", dict.ErrBadSource)
	}

	client, err := parseClient(m.Client)
	if err != nil {
		return envelope{}, err
	}

	return envelope{
		recipient: recipient,
		sender:    Bare(m.From),
		hasSender: m.From != "",
		peer: peer{
			client: client,
			helo:   strings.TrimSpace(m.Helo),
			login:  strings.TrimSpace(m.Login),
		},
	}, nil
}

// fitsSMTPCommand reports whether a client could send field in an SMTP command. Surrounding white space is tolerated,
// because pasted addresses often end in a newline.
func fitsSMTPCommand(field string) bool {
	if len(field) > maxFieldLength || !utf8.ValidString(field) {
		return false
	}
	return !strings.ContainsFunc(strings.TrimSpace(field), unicode.IsControl)
}

// parseClient parses IP or NAME[IP], the form in which Postfix logs a client. Empty text gives the zero smtpClient.
func parseClient(text string) (smtpClient, error) {
	if text == "" {
		return smtpClient{}, nil
	}

	name := ""
	ip := strings.TrimSpace(text)
	before, after, found := strings.Cut(ip, "[")
	if found {
		name = before
		ip = strings.TrimSuffix(after, "]")
	}

	addr, err := netip.ParseAddr(ip)
	validName := name == "" || mailaddr.IsHostname(name)
	if err != nil || !validName {
		return smtpClient{}, fmt.Errorf("client %q: want IP or NAME[IP]: %w", text, dict.ErrBadSource)
	}

	// Postfix treats an IPv4-mapped address as IPv4, and drops the zone of an IPv6 address.
	return smtpClient{
		addr: addr.Unmap().WithZone(""),
		name: name,
	}, nil
}

const (
	// displayNameSyntax matches quoted strings, and characters that have no special meaning in an address list.
	displayNameSyntax = `(?:"[^"\\]*"|[^<>;,:"()\[\\])*`

	// angleAddrSyntax matches an address in angle brackets, and captures the address.
	angleAddrSyntax = `<\s*([^<>\s,]+)\s*>`
)

// nameAddrPattern matches a name-addr of RFC 5322, such as `"Lee, Ann" <ann@example.com>`. Group 1 is the address.
var nameAddrPattern = regexp.MustCompile(displayNameSyntax + angleAddrSyntax)

// Bare returns an address without its display name, angle brackets and surrounding white space. It returns "" for the
// null sender "<>". Text that is not a single address in angle brackets is only trimmed.
func Bare(address string) string {
	address = strings.TrimSpace(address)
	if address == nullSender {
		return ""
	}
	if !strings.HasSuffix(address, ">") {
		return address
	}

	groups := nameAddrPattern.FindStringSubmatch(address)
	if groups == nil || groups[0] != address {
		return address
	}
	return groups[1]
}
