package ops

import (
	"net/http"
	"strings"

	"postraft/dict"
)

// blockSender shows and takes the form that adds REJECT with a text to an access list.
func (s *Server) blockSender(c *call) (any, error) {
	f := entryForm{tableFacts: s.tableFacts(c), Text: strings.TrimSpace("REJECT " + c.field("reason"))}
	p := page{"block", "Block a sender", struct {
		tableFacts
		Guessed bool
	}{f.tableFacts, f.usage.isGuess(c.table)}}
	sender, one := dict.OneRecipient(strings.TrimPrefix(c.field("sender"), "@")) // access(5) has domains without @
	switch {
	case !f.Purpose.Blocks:
		return nil, Errorf(Refused, "table %s is no list of blocked senders", c.table)
	case c.Method != http.MethodPost:
		return p, nil
	case !one || !domainName.MatchString(sender) && checkRecipient(sender, nil) != "":
		return p, formError("Write the sender as name@example.com, or as example.com for a whole domain.")
	case strings.ContainsFunc(f.Text, func(r rune) bool { return r < ' ' || r > '~' }):
		return p, formError("Mail servers pass on only plain letters. Write the text without accents and special signs.")
	}
	c.key = c.node.Fold(c.table, []byte(sender))
	return s.storeEntry(c, f, []byte(f.Text), p)
}
