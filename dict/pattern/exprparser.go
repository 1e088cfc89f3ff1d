package pattern

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/pattern/internal/regex"
)

// maxInstructions limits the compiled size of all patterns of a table. A few bytes of text can make many instructions.
const maxInstructions = 5_000_000

var errTooLarge = fmt.Errorf("the expressions up to this line are too large in total, which is %w: use smaller {repeat counts}",
	dict.ErrUnsupported)

// An exprParser reads the text of regexp_table(5) or pcre_table(5).
type exprParser struct {
	diagnostics *dict.Diagnostics
	outline     *outlineBuilder
	pcre        bool
	rules       []exprRule // by entry
	conditions  conditionList
	size        int // instructions of all patterns
}

// parse implements parser. The only error is errTooLarge.
func (p *exprParser) parse(line int, text string) error {
	err := p.parseEntry(line, text)
	switch {
	case errors.Is(err, dict.ErrUnsupported): // The rule is valid in Postfix, so skipping it would give wrong answers.
		p.diagnostics.Refuse(line, err)
	case err != nil:
		p.diagnostics.Warn(line, "%v", err)
	}
	if p.size > maxInstructions {
		return errTooLarge
	}
	return nil
}

func (p *exprParser) parseEntry(line int, text string) error {
	if rest, ok := cutKeyword(text, "ENDIF"); ok {
		if err := p.outline.endIf(); err != nil {
			return err
		}
		if strings.Trim(rest, dict.Blanks) != "" {
			p.diagnostics.Warn(line, "extra text after ENDIF")
		}
		return nil
	}
	var rule exprRule
	var err error
	rest, isIf := cutKeyword(text, "IF")
	switch {
	case isIf:
		rule, err = p.parseIf(line, rest)
	case isAlnum(text[0]):
		err = errors.New("neither a /pattern/ nor IF nor ENDIF")
	default:
		rule, err = p.parseRule(line, text)
	}
	if err != nil {
		return err
	}
	p.outline.add(line, text, isIf)
	p.rules = append(p.rules, rule)
	return nil
}

func (p *exprParser) parseRule(line int, text string) (exprRule, error) {
	first, rest, err := p.cutPattern(line, text)
	if err != nil {
		return exprRule{}, err
	}
	var second delimited
	hasSecond := !p.pcre && strings.HasPrefix(rest, "!")
	if hasSecond {
		second, rest, err = p.cutPattern(line, rest)
		if err != nil {
			return exprRule{}, err
		}
	}

	rest = strings.TrimLeft(rest, dict.Blanks)
	if rest == "" {
		p.diagnostics.Warn(line, "no replacement text")
	}
	result, err := parseTemplate(rest)
	if err != nil {
		return exprRule{}, fmt.Errorf("bad replacement syntax: %w", err)
	}
	if result.highestGroup > 0 && first.negated {
		return exprRule{}, errors.New("$number found in negative match replacement text")
	}

	rule := exprRule{result: result}
	rule.first, err = p.compile(first)
	if err != nil {
		return exprRule{}, err
	}
	if result.highestGroup > rule.first.re.Groups() {
		return exprRule{}, fmt.Errorf("out of range replacement index %d", result.highestGroup)
	}
	if hasSecond {
		compiled, err := p.compile(second)
		if err != nil {
			return exprRule{}, err
		}
		rule.second = &compiled
	}
	return rule, nil
}

func (p *exprParser) parseIf(line int, text string) (exprRule, error) {
	pattern, rest, err := p.cutPattern(line, text)
	if err != nil {
		return exprRule{}, err
	}
	if strings.TrimLeft(rest, dict.Blanks) != "" {
		p.diagnostics.Warn(line, "extra text after IF: do not put white space before the rules between IF and ENDIF")
	}
	first, err := p.compile(pattern)
	return exprRule{first: first}, err
}

// A delimited is a pattern between delimiters, with its flags.
type delimited struct {
	negated bool // there is an odd number of ! before it
	text    string
	flags   regex.Flags
}

// cutPattern parses any number of !, a pattern between delimiters, and its flags.
func (p *exprParser) cutPattern(line int, s string) (d delimited, rest string, err error) {
	s, match := cutNegations(s)
	if s == "" {
		return d, "", errors.New("no pattern")
	}
	delim := s[0]
	i := 1
	for i < len(s) && s[i] != delim {
		if s[i] == '\\' {
			i++
		}
		i++
	}
	if i >= len(s) {
		return d, "", fmt.Errorf("no closing delimiter %q", delim)
	}
	d = delimited{negated: !match, text: s[1:i], flags: regex.IgnoreCase}
	if p.pcre {
		d.flags |= regex.DotAll
	}
	for i++; i < len(s) && !dict.IsBlank(s[i]) && (p.pcre || s[i] != '!'); i++ {
		f, ok := p.flag(s[i])
		if !ok {
			return d, "", fmt.Errorf("unknown option %q", s[i])
		}
		if f == 0 {
			p.diagnostics.Warn(line, "obsolete option %q", s[i])
		}
		d.flags ^= f
	}
	return d, s[i:], nil
}

// flag returns the flag that an option letter toggles, which is 0 for an obsolete option.
func (p *exprParser) flag(c byte) (f regex.Flags, ok bool) {
	switch {
	case c == 'i':
		return regex.IgnoreCase, true
	case c == 'm':
		return regex.MultiLine, true
	case c == 'x' && !p.pcre:
		return regex.Basic, true
	case !p.pcre:
		return 0, false
	}
	switch c {
	case 's':
		return regex.DotAll, true
	case 'x':
		return regex.Extended, true
	case 'A':
		return regex.Anchored, true
	case 'E':
		return regex.DollarEndOnly, true
	case 'U':
		return regex.Ungreedy, true
	case 'X':
		return 0, true
	}
	return 0, false
}

func (p *exprParser) compile(d delimited) (expression, error) {
	parse := regex.ParsePOSIX
	if p.pcre {
		parse = regex.ParsePCRE
	}
	syntax, err := parse(d.text, d.flags)
	if err != nil {
		return expression{}, err
	}
	re, err := syntax.Compile()
	if err != nil {
		return expression{}, err
	}
	p.size += re.Size()
	return expression{re: re, conditions: p.conditions.add(syntax.Literals()), negated: d.negated}, nil
}

func (p *exprParser) build(entries []entry) table {
	rules := slices.Clone(p.rules)
	return newExprTable(entries, rules, newIndex(entries, rules, &p.conditions))
}
