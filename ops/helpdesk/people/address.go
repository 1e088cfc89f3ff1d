package people

import (
	"slices"
	"strings"
	"unicode"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/postfix/role"
)

// maxAddressLength is the limit of RFC 5321 for a path without its angle brackets, in bytes.
const maxAddressLength = 254

// ParseAddress returns the folded address of a person, as somebody has typed or pasted it.
func ParseAddress(text string) (string, error) {
	address, ok := dict.OneRecipient(strings.TrimSpace(text))
	isVisible := !strings.ContainsFunc(address, func(r rune) bool { return !unicode.IsPrint(r) })
	if !ok || !isVisible || len(address) > maxAddressLength || !isUserAddress(address) || !role.IsAddress(address) {
		return "", api.Errorf(api.BadData, "%.100q is not an email address; enter it as name@example.com", text)
	}
	return string(dict.Fold([]byte(address))), nil
}

// parseAddresses is ParseAddress for a list. The result is sorted, and has no duplicates.
func parseAddresses(texts []string) ([]string, error) {
	const maxAddresses = 200
	if len(texts) > maxAddresses {
		return nil, api.Errorf(api.BadData, "one change can name at most %d addresses of a kind", maxAddresses)
	}
	var addresses []string
	for _, text := range texts {
		address, err := ParseAddress(text)
		if err != nil {
			return nil, err
		}
		addresses = append(addresses, address)
	}
	return distinct(addresses), nil
}

// isUserAddress reports whether a key has the form user@domain.
func isUserAddress(key string) bool {
	return strings.Index(key, "@") > 0
}

// isDomainWide reports whether a key has the form @domain.
func isDomainWide(key string) bool {
	return strings.HasPrefix(key, "@")
}

// stemOf returns what all spellings of an address have in common: "carol" for carol+news@example.com.
func (d *Directory) stemOf(address string) string {
	user := mailaddr.LocalPart(address)
	if delimiter := strings.IndexAny(user, d.Delimiters); delimiter > 0 {
		return user[:delimiter]
	}
	return user
}

func (d *Directory) withoutExtension(address string) string {
	return d.stemOf(address) + address[len(mailaddr.LocalPart(address)):]
}

// recipientsOf returns the folded addresses in a value.
func recipientsOf(list dict.Layer) []string {
	return dict.BareRecipients(string(list.Value))
}

// allRecipientsOf returns the permanent and the temporary recipients of an alias.
func allRecipientsOf(alias dict.Item) []string {
	return slices.Concat(recipientsOf(alias.Permanent), recipientsOf(alias.Temporary))
}

// rewriteList passes each recipient of a list through replace, which returns "" to remove it. The others stay as they are written. The
// result is nil if nobody is left.
func rewriteList(list dict.Layer, replace func(recipient string) string) []byte {
	text := string(list.Value)
	for _, recipient := range recipientsOf(list) {
		if replacement := replace(recipient); replacement != recipient {
			text = dict.ReplaceRecipient(text, recipient, replacement)
		}
	}
	if text == "" {
		return nil
	}
	return []byte(text)
}

// withValues returns an item with other values. A temporary value ends if it is nil, or would make no difference.
func withValues(item dict.Item, permanent, temporary []byte) dict.Item {
	item = item.WithPermanent(permanent)
	if temporary == nil || string(temporary) == string(permanent) {
		return item.WithoutTemporary()
	}
	return item.WithValue(temporary)
}
