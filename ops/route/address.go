package route

import (
	"fmt"
	"net/netip"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"postraft/dict"
)

// maxAddress is the longest address of a question in bytes. It fits into the default line_length_limit.
const maxAddress = 1000

// An envelope is a Mail as the SMTP server has it.
type envelope struct {
	to, from   string // without angle brackets
	hasFrom    bool
	client     netip.Addr // not valid if none was given
	clientName string     // empty if it is not known
}

func parseMail(m Mail) (e envelope, err error) {
	for _, text := range []string{m.To, m.From, m.Client} {
		if len(text) > maxAddress || !utf8.ValidString(text) || strings.ContainsFunc(strings.TrimSpace(text), unicode.IsControl) {
			return e, fmt.Errorf("want an address of at most %d bytes of UTF-8, without control characters: %w", maxAddress,
				dict.ErrBadSource)
		}
	}
	e = envelope{to: Bare(m.To), from: Bare(m.From), hasFrom: m.From != ""}
	if e.to == "" {
		return e, fmt.Errorf("the address is empty: %w", dict.ErrBadSource)
	}
	if m.Client == "" {
		return e, nil
	}
	ip := strings.TrimSpace(m.Client)
	if name, rest, ok := strings.Cut(ip, "["); ok {
		e.clientName, ip = name, strings.TrimSuffix(rest, "]")
	}
	if e.client, err = netip.ParseAddr(ip); err != nil || e.clientName != "" && !validDomain(e.clientName) {
		return e, fmt.Errorf("client %q: want IP or NAME[IP]: %w", m.Client, dict.ErrBadSource)
	}
	e.client = e.client.Unmap().WithZone("")
	return e, nil
}

// bracketed matches an address in angle brackets, with the display name before it.
var bracketed = regexp.MustCompile(`(?:"[^"\\]*"|[^<>;,:"()\[\\])*<\s*([^<>\s,]+)\s*>`)

// Bare returns an address without its display name, and without the blanks and angle brackets around it.
func Bare(address string) string {
	if address = strings.TrimSpace(address); address == "<>" {
		return ""
	}
	if m := bracketed.FindStringSubmatch(address); m != nil && m[0] == address {
		return m[1]
	}
	return address
}

const atom = `[^\x00-\x20\x7f()<>@,;:\\".\[\]%!|]+`

var (
	// plain matches an address that needs no quotes and has no route in its local part.
	plain = regexp.MustCompile(`^` + atom + `(\.` + atom + `)*(@[-.\w\pL]+)?$`)
	label = regexp.MustCompile(`^[\w\pL]([-\w\pL]{0,61}[\w\pL])?$`)
)

func validDomain(domain string) bool {
	for part := range strings.SplitSeq(domain, ".") {
		if !label.MatchString(part) {
			return false
		}
	}
	return len(domain) <= 255 && !numeric(domain)
}

func numeric(domain string) bool { return strings.Trim(domain, "0123456789.") == "" }

// split returns the parts of a plain address.
func split(address string) (local, domain string) {
	local, domain, _ = strings.Cut(address, "@")
	return local, domain
}

// complete returns an address in standard form (rewrite.c). The trace gives up unless the address is plain.
func (t *trace) complete(address string) string {
	local, domain := split(address)
	if !plain.MatchString(address) || domain == "" && !t.yes("append_at_myorigin") ||
		domain != "" && numeric(domain) && t.yes("resolve_numeric_domain") {
		t.giveUp(Step{Why: fmt.Sprintf("The address %q is not of the plain form user@domain, so it is not followed.", address)})
		return address
	}
	if domain == "" {
		domain = t.origin()
		t.tell("myorigin", "%s has no domain and becomes %[1]s@%s.", local, domain)
	}
	if !strings.Contains(domain, ".") && t.yes("append_dot_mydomain") {
		domain += "." + t.get("mydomain")
		t.tell("append_dot_mydomain", "%s becomes %s@%s.", address, local, domain)
	}
	if len(domain) > 1 && !strings.HasSuffix(domain, "..") {
		domain = strings.TrimSuffix(domain, ".")
	}
	return local + "@" + domain
}

// origin returns myorigin. Debian's Postfix reads it from a file if it is a path.
func (t *trace) origin() string {
	origin := t.get("myorigin")
	if strings.HasPrefix(origin, "/") {
		origin, _ = dict.NextWord(t.read("myorigin", origin))
	}
	return origin
}

// read returns a file that a parameter names, or gives up.
func (t *trace) read(parameter, path string) string {
	text, err := t.ReadFile(path)
	if err != nil {
		t.giveUp(Step{Parameter: parameter, Why: fmt.Sprintf("What %s has is not known: %v.", parameter, err)})
	}
	return string(text)
}

// builtIn reports whether Postfix itself uses a local part.
func (t *trace) builtIn(local string) bool {
	local = t.fold(local)
	return local == "postmaster" || local == "mailer-daemon" || local == t.fold(t.get("double_bounce_sender"))
}

// cutExtension splits a local part before its recipient_delimiter (split_addr.c).
func (t *trace) cutExtension(local string) (user, extension string) {
	delimiters, lower := t.get("recipient_delimiter"), strings.ToLower(local)
	at := strings.IndexAny(local, delimiters)
	ofList := strings.HasPrefix(lower, "owner-") || strings.HasSuffix(lower, "-request")
	if at <= 0 || t.builtIn(local) || ofList && strings.Contains(delimiters, "-") && t.yes("owner_request_special") {
		return local, ""
	}
	return local[:at], local[at:]
}
