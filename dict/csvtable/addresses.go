package csvtable

import (
	"bytes"
	"errors"
	"regexp"
	"strings"
	"unicode"
)

// Exchange and Active Directory put a type before each address of a mailbox. The programs that export them join the addresses with
// various delimiters. "+" and "%" also occur inside addresses, so they are delimiters only before a type.
var (
	addressType = regexp.MustCompile(`(?i)(?:^|[;,|+%\s]+)([a-z][a-z0-9]*):`)

	// typedList matches a cell that starts with a well-known type, or joins addresses as no transport or action would.
	typedList = regexp.MustCompile(`(?i)^(?:smtp|mailto|sip|x500|x400|spo|eum):|[;|+%]smtp:|^[^\s:]+@[^\s:]+\ssmtp:`)

	// laterSMTP matches an SMTP address after a comma or a space, as in "FAX:+49 30 1234 SMTP:ann@example.com".
	laterSMTP = regexp.MustCompile(`(?i)[,\s]smtp:[^:]*@`)

	// transportWithText matches the transports whose next hop is free text, which may mention any address.
	transportWithText = regexp.MustCompile(`(?i)^(?:error|retry|discard):`)
)

// isTypedList tells a list of addresses with types from a transport, such as "error:no such user".
func isTypedList(cell []byte) bool {
	return typedList.Match(cell) || laterSMTP.Match(cell) && !transportWithText.Match(cell)
}

// splitTypedList returns the mail addresses in a cell such as "SMTP:ann@example.com+smtp:a@example.com+X500:/o=Example", and whether
// it also has addresses of other types. ok is false if the cell is not such a list.
func splitTypedList(cell []byte) (addresses [][]byte, hasOthers, ok bool) {
	prefix, rest, hasColon := bytes.Cut(cell, []byte(":"))
	if !hasColon {
		return nil, false, false
	}
	if bytes.EqualFold(prefix, []byte("smtp")) && isOrdinary(rest) { // This is much faster than the expressions.
		return [][]byte{trimDelimiters(rest)}, false, bytes.IndexByte(rest, '@') >= 0
	}
	mayBeList := bytes.IndexByte(cell, '@') >= 0 || len(prefix) <= len("mailto") && !bytes.EqualFold(prefix, []byte("smtp"))
	if !mayBeList || !isTypedList(cell) {
		return nil, false, false
	}

	matches := addressType.FindAllSubmatchIndex(cell, -1)
	if untyped := cell[:matches[0][0]]; len(untyped) > 0 {
		addresses, ok = splitPlainList(untyped)
		if !ok {
			return nil, false, false
		}
	}
	for i, match := range matches {
		end := len(cell)
		if i+1 < len(matches) {
			end = matches[i+1][0]
		}
		typ := strings.ToLower(string(cell[match[2]:match[3]]))
		if typ != "smtp" && typ != "mailto" {
			hasOthers = true
			addresses = append(addresses, untypedAddressesIn(cell[match[1]:end])...)
			continue
		}

		element := trimDelimiters(cell[match[1]:end])
		if bytes.IndexByte(element, '@') < 0 {
			return nil, false, false // This is a transport, such as smtp:[relay.example.com].
		}
		if several, isList := splitPlainList(element); isList {
			addresses = append(addresses, several...)
		} else {
			addresses = append(addresses, element)
		}
	}
	return addresses, hasOthers, true
}

// untypedAddressesIn returns the mail addresses that follow an address of another type without a type of their own, as in
// "+49 30 1234;ann@example.com". The other address may itself have delimiters and an "@", as in "Archer, Ann@Notes" or
// "c=US;s=ann@example.com", so only a plain address with a full domain counts.
func untypedAddressesIn(element []byte) [][]byte {
	var addresses [][]byte
	parts := bytes.FieldsFunc(element, func(r rune) bool { return r == ',' || r == ';' || r == '|' })
	for _, part := range parts[min(1, len(parts)):] {
		part = bytes.TrimSpace(part)
		localPart, domain, _ := bytes.Cut(part, []byte("@"))
		if isOrdinary(localPart) && !bytes.ContainsAny(localPart, "=/<(") && domainName.Match(domain) {
			addresses = append(addresses, part)
		}
	}
	return addresses
}

func trimDelimiters(address []byte) []byte {
	return bytes.TrimRight(bytes.TrimLeft(address, " "), ";,|+% ")
}

// splitPlainList returns the addresses in a cell such as "ann@example.com; bob@example.com". ok is false if it has anything else.
func splitPlainList(cell []byte) (addresses [][]byte, ok bool) {
	addresses = bytes.FieldsFunc(cell, func(r rune) bool { return r == ',' || r == ';' || r == '|' || unicode.IsSpace(r) })
	for _, address := range addresses {
		if bytes.IndexByte(address, '@') < 0 || bytes.ContainsAny(address, `"<>()/:`) {
			return nil, false
		}
	}
	return addresses, len(addresses) > 0 && cell[0] != '|' // A pipe starts a command.
}

// joinedAddresses matches what remains of a list with an unknown delimiter, or with "+" or "%" but without types.
var joinedAddresses = regexp.MustCompile(`(?i)^\S*(?:@[\pL\d.-]+[+%][^\s,;]*@|[^\s\w]smtp:\S*@)`)

// checkUnjoined returns an error if the first word of a text has addresses that were not split.
func checkUnjoined(text []byte) error {
	// The expression is slow, and few texts have one of these characters as well as an address.
	mayBeJoined := bytes.ContainsAny(text, "+%:") && bytes.IndexByte(text, '@') >= 0
	if mayBeJoined && joinedAddresses.Match(text) {
		return errors.New("the cell seems to join several addresses: separate them with semicolons")
	}
	return nil
}
