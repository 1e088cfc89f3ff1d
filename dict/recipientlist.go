package dict

import (
	"slices"
	"strings"
)

// A Recipient is one member of a list of addresses.
type Recipient struct {
	// Address is in Postfix's internal form, which has no quotes: "a b"@example.com is a b@example.com.
	Address string

	// Masked has the length of Address, and its operators in the same places. A character that is quoted or escaped is no operator, so
	// its word is replaced by letters. For example, ann\@example.com is the name of an account, and its Masked has no "@".
	Masked string

	// Text is the member as it is written, with its display name and comments. It lacks the name of a group.
	Text string

	start, end int // the position of Text in the list
	from, to   int // that of the address alone
}

// ParseRecipients returns the members of a list, such as the value of an alias. It accepts any text: as in Postfix, a
// semicolon or a space between two words also separates addresses (tok822_parse).
func ParseRecipients(list string) []Recipient {
	if recipients, isPlain := splitPlainList(list); isPlain {
		return recipients
	}
	return parseAnyList(list)
}

// splitPlainList is ParseRecipients for a list that has only plain addresses and commas, as nearly all have. It needs no tokens.
func splitPlainList(list string) (recipients []Recipient, isPlain bool) {
	recipients = make([]Recipient, 0, strings.Count(list, ",")+1)
	offset := 0
	for field := range strings.SplitSeq(list, ",") {
		address := strings.Trim(field, " ")
		if !isPlainAddress(address) {
			return nil, false
		}
		if address != "" {
			start := offset + strings.IndexByte(field, address[0])
			end := start + len(address)
			recipients = append(recipients, Recipient{
				Address: address,
				Masked:  address,
				Text:    address,
				start:   start,
				end:     end,
				from:    start,
				to:      end,
			})
		}
		offset += len(field) + len(",")
	}
	return recipients, true
}

// isPlainAddress reports whether a text is its own internal form, because it has no blanks, quotes, comments, brackets or separators.
func isPlainAddress(text string) bool {
	return !strings.ContainsAny(text, aliasBlanks+`()<>,;:\"[]`)
}

func parseAnyList(list string) []Recipient {
	tokens := scanTokens(list)
	members := findMembers(tokens)
	recipients := make([]Recipient, len(members))
	free := 0 // the first token that belongs to no earlier member
	for i, m := range members {
		whole := m.whole.withComments(tokens, free)
		free = whole.to

		r := Recipient{
			Address: joinTexts(tokens[m.address.from:m.address.to]),
			Masked:  maskQuoted(tokens[m.address.from:m.address.to]),
			start:   tokens[whole.from].start,
			end:     tokens[whole.to-1].end,
			from:    tokens[m.address.from].start,
			to:      tokens[m.address.to-1].end,
		}
		if m.address != m.whole {
			// Comments inside angle brackets are replaced together with the address.
			r.to = tokens[m.whole.to-1].start
		}
		r.Text = list[r.start:r.end]
		recipients[i] = r
	}
	return recipients
}

// RecipientAddresses returns the Address of each result of ParseRecipients.
func RecipientAddresses(list string) []string {
	var addresses []string
	for _, r := range ParseRecipients(list) {
		addresses = append(addresses, r.Address)
	}
	return addresses
}

// A span is a range of tokens. It excludes the token at to.
type span struct {
	from, to int
}

func (s span) withoutComments(tokens []token) span {
	for s.from < s.to && tokens[s.from].kind == commentToken {
		s.from++
	}
	for s.from < s.to && tokens[s.to-1].kind == commentToken {
		s.to--
	}
	return s
}

// withComments returns the span with the adjacent comments, except those before the token at limit.
func (s span) withComments(tokens []token, limit int) span {
	for s.from > limit && tokens[s.from-1].kind == commentToken {
		s.from--
	}
	for s.to < len(tokens) && tokens[s.to].kind == commentToken {
		s.to++
	}
	return s
}

// A member is the place of a recipient among the tokens. Neither span starts or ends with a comment.
type member struct {
	address span
	whole   span // includes the display name and the angle brackets, if there are any
}

// A listParser reads tokens from right to left, because only a later ">" or ";" tells that a word is part of a name.
type listParser struct {
	tokens  []token
	next    int      // the tokens from here on have been read
	pending int      // the tokens from next up to here are the end of an address
	members []member // last first
}

// findMembers returns the members of a list, in order.
func findMembers(tokens []token) []member {
	p := listParser{
		tokens:  tokens,
		next:    len(tokens),
		pending: len(tokens),
	}
	beforeWord := false // the last token read, other than a comment, is a word
	inGroup := false    // a semicolon has been read, so a colon ends the name of a group
	for p.next > 0 {
		t := tokens[p.next-1]
		switch {
		case t.isOneOf(",;"):
			p.finishAddress()
			p.skipTo(p.next - 1)
			inGroup = inGroup || t.text == ";"
		case t.isOneOf(":") && inGroup:
			p.finishAddress()
			p.skipTo(p.after(",", p.next))
		case t.isOneOf(">"):
			p.finishAddress()
			p.readBracketed()
		case t.isWord() && beforeWord:
			p.finishAddress()
			p.next--
		default:
			p.next--
		}
		if t.kind != commentToken {
			beforeWord = t.isWord()
		}
	}
	p.finishAddress()
	slices.Reverse(p.members)
	return p.members
}

// finishAddress turns the pending tokens into a member, if there are any.
func (p *listParser) finishAddress() {
	address := span{from: p.next, to: p.pending}
	p.add(address, address)
	p.pending = p.next
}

// readBracketed reads an address in angle brackets, and the display name before it.
func (p *listParser) readBracketed() {
	closing := p.next - 1
	address := span{from: p.after("<", closing), to: closing}
	name := p.after(">;,:", address.from)
	p.add(address, span{from: name, to: p.next})
	p.skipTo(name)

	// A colon before a name belongs to no address, even outside of a group.
	if name > 0 && p.tokens[name-1].isOneOf(":") {
		p.pending--
	}
}

// add appends a member, unless its address is empty.
func (p *listParser) add(address, whole span) {
	address = address.withoutComments(p.tokens)
	if address.from < address.to {
		p.members = append(p.members, member{address: address, whole: whole.withoutComments(p.tokens)})
	}
}

// after returns the position after the last of the given special characters that precedes end, or 0 if there is none.
func (p *listParser) after(operators string, end int) int {
	for end > 0 && !p.tokens[end-1].isOneOf(operators) {
		end--
	}
	return end
}

// skipTo drops the unread tokens from a position on.
func (p *listParser) skipTo(position int) {
	p.next = position
	p.pending = position
}
