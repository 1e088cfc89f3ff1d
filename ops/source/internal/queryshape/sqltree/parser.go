package sqltree

// The parser descends recursively, with one method for each rule of the grammar (query.go, operators.go, operands.go). This file has its
// cursor. The first error moves the cursor to the end of the text, where every loop stops, so the rules need not check for errors.

import (
	"errors"
	"fmt"
	"slices"
)

// maxTokens limits the depth of the recursion, and the work of callers that compare nodes with each other.
const maxTokens = 10_000

// Parse returns the tree of one or more SELECT statements. The error names the first token that it cannot read.
func Parse(text string, syntax Syntax) (*Tree, error) {
	p := &parser{syntax: syntax, tree: &Tree{Text: text, Tokens: Tokenize(text, syntax)}}
	if len(p.tree.Tokens) > maxTokens {
		return nil, fmt.Errorf("it has more than %d tokens", maxTokens)
	}
	if slices.ContainsFunc(p.tree.Tokens, Token.hasUnclearEnd) {
		return nil, errors.New("it has a backslash before a quote")
	}
	for {
		p.tree.Statements = append(p.tree.Statements, p.query())
		if !p.isAtEnd() {
			p.expect(";")
		}
		if p.err != nil {
			return nil, p.err
		}
		if p.isAtEnd() {
			return p.tree, nil
		}
	}
}

type parser struct {
	syntax Syntax
	tree   *Tree
	next   int // the index of the first token that has not been read
	err    error
}

func (p *parser) isAtEnd() bool {
	return p.next >= len(p.tree.Tokens)
}

// peek returns the next token without reading it. At the end of the text, that is an invalid one.
func (p *parser) peek() Token {
	return p.peekAt(0)
}

// peekAt returns the token that follows the next one at a distance.
func (p *parser) peekAt(distance int) Token {
	if p.next+distance >= len(p.tree.Tokens) {
		return Token{}
	}
	return p.tree.Tokens[p.next+distance]
}

func (p *parser) take() Token {
	token := p.peek()
	if !p.isAtEnd() {
		p.next++
	}
	return token
}

// accept reads a sequence of keywords or symbols if that comes next, and reports whether it did.
func (p *parser) accept(sequence ...string) bool {
	for i, text := range sequence {
		if !p.peekAt(i).Is(text) {
			return false
		}
	}
	p.next += len(sequence)
	return true
}

// acceptOneOf reads the next token if it is one of some keywords or symbols, and reports whether it did.
func (p *parser) acceptOneOf(texts ...string) bool {
	return slices.ContainsFunc(texts, func(text string) bool { return p.accept(text) })
}

// expect is like accept, but fails if the sequence does not come next.
func (p *parser) expect(sequence ...string) {
	if !p.accept(sequence...) {
		p.fail()
	}
}

// fail records that the next token is unexpected. The error does not show a string, which could be a secret.
func (p *parser) fail() {
	switch {
	case p.err != nil:
	case p.isAtEnd():
		p.err = errors.New("it ends too early")
	case p.peek().Kind == StringToken:
		p.err = errors.New("it has an unexpected string")
	default:
		p.err = fmt.Errorf("it has an unexpected %q", p.peek().Spelling)
	}
	p.next = len(p.tree.Tokens)
}

func (p *parser) name() Token {
	if p.peek().Kind != WordToken {
		p.fail()
	}
	return p.take()
}

// qualifiedName reads words with dots between them, as in mail.alias.address.
func (p *parser) qualifiedName() []Token {
	parts := []Token{p.name()}
	for p.peek().Is(".") && p.peekAt(1).Kind == WordToken {
		p.take()
		parts = append(parts, p.take())
	}
	return parts
}

// optionalNames reads a list of names in parentheses, if one comes next.
func (p *parser) optionalNames() []string {
	if !p.accept("(") {
		return nil
	}
	names := commaList(p, func() string { return p.name().Text })
	p.expect(")")
	return names
}

// spanFrom returns the span from a token to the last one that has been read.
func (p *parser) spanFrom(first Token) Span {
	if p.err != nil {
		return Span{}
	}
	return Span{Start: first.Start, End: p.tree.Tokens[p.next-1].End}
}

// add enters an expression in the tree. It began with the token first, and has just been read.
func (p *parser) add(first Token, e Expr) *Expr {
	e.Span = p.spanFrom(first)
	p.tree.Exprs = append(p.tree.Exprs, &e)
	return &e
}

func commaList[T any](p *parser, item func() T) []T {
	list := []T{item()}
	for p.accept(",") {
		list = append(list, item())
	}
	return list
}
