package main

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/cpuguy83/go-md2man/v2/md2man"
	"github.com/russross/blackfriday/v2"
)

// blankLines matches empty lines before a macro, which would add vertical space.
var blankLines = regexp.MustCompile(`\n\n+\.`)

// A roffWriter renders Markdown pages with go-md2man. It handles the nodes for which that has no suitable result: the
// headings of combined pages, links between pages, and tables with long cells.
type roffWriter struct {
	man         manPage
	md2man      blackfriday.Renderer
	out         bytes.Buffer
	isFirstPage bool
}

func renderManPage(man manPage, pages map[string]string) (string, error) {
	w := &roffWriter{
		man:    man,
		md2man: md2man.NewRoffRenderer(),
	}
	fmt.Fprintf(&w.out, ".\\\" Generated from %s by \"make docs\". DO NOT EDIT.\n", docsDir)
	fmt.Fprintf(&w.out, ".TH %s %d \"\" postraft %q\n", strings.ToUpper(man.name), man.section, man.volume)
	// Hyphenation and justification would tear the many commands and paths apart.
	w.out.WriteString(".nr HY 0\n.nh\n.ds AD l\n.ad l\n")
	fmt.Fprintf(&w.out, ".SH NAME\n%s\n", escapeHyphens(man.whatis))
	if man.usage != "" {
		fmt.Fprintf(&w.out, ".SH SYNOPSIS\n%s\n", escapeHyphens(man.usage))
	}
	for i, name := range man.pages {
		text, ok := pages[name]
		if !ok {
			return "", fmt.Errorf("%s/%s does not exist", docsDir, name)
		}
		w.isFirstPage = i == 0
		parseMarkdown(text).Walk(w.renderNode)
	}

	var others []string
	for _, other := range manPages {
		if other.name != man.name {
			others = append(others, escapeHyphens(other.String()))
		}
	}
	fmt.Fprintf(&w.out, "\n.SH SEE ALSO\n%s,\npostconf(5), postmap(1), proxymap(8)\n", strings.Join(others, ",\n"))
	return blankLines.ReplaceAllString(w.out.String(), "\n."), nil
}

func (w *roffWriter) renderNode(node *blackfriday.Node, entering bool) blackfriday.WalkStatus {
	switch node.Type {
	case blackfriday.Heading:
		w.renderHeading(node)
		return blackfriday.SkipChildren
	case blackfriday.Table:
		w.renderTable(node)
		return blackfriday.SkipChildren
	case blackfriday.Link:
		if !entering {
			w.renderLinkTarget(string(node.Destination))
		}
		return blackfriday.GoToNext
	case blackfriday.Code:
		w.renderCode(node)
		return blackfriday.GoToNext
	case blackfriday.CodeBlock:
		w.renderCodeBlock(node)
		return blackfriday.GoToNext
	default:
		return w.md2man.RenderNode(&w.out, node, entering)
	}
}

func (w *roffWriter) renderChildren(node *blackfriday.Node) {
	for child := node.FirstChild; child != nil; child = child.Next {
		child.Walk(w.renderNode)
	}
}

func (w *roffWriter) renderHeading(heading *blackfriday.Node) {
	title := plainText(heading)
	level := heading.Level
	if w.isFirstPage || slices.Contains(w.man.sections, title) {
		level--
	}
	switch level {
	case 0:
		w.out.WriteString("\n.SH DESCRIPTION\n")
	case 1:
		fmt.Fprintf(&w.out, "\n.SH %s", quoteArgument(strings.ToUpper(title)))
	default:
		fmt.Fprintf(&w.out, "\n.SS %s", quoteArgument(title))
	}
}

// renderTable writes each row as a tagged paragraph, because tbl(1) cannot fit long cells into 80 columns. With more than two
// columns, each cell is labelled with its header.
func (w *roffWriter) renderTable(table *blackfriday.Node) {
	rows := nodesOfType(table, blackfriday.TableRow)
	headers := nodesOfType(rows[0], blackfriday.TableCell)
	for _, row := range rows[1:] {
		cells := nodesOfType(row, blackfriday.TableCell)
		w.out.WriteString("\n.TP 4\n\\&")
		w.renderChildren(cells[0])
		for i := 1; i < len(cells); i++ {
			if plainText(cells[i]) == "" {
				continue
			}
			w.out.WriteString("\n.br\n")
			if len(cells) > 2 {
				w.renderChildren(headers[i])
				w.out.WriteString(": ")
			}
			w.renderChildren(cells[i])
		}
	}
	w.out.WriteString("\n")
}

// renderLinkTarget follows the text of a link with its URL, or with the man page that it leads to.
func (w *roffWriter) renderLinkTarget(destination string) {
	if strings.Contains(destination, "://") {
		fmt.Fprintf(&w.out, " <%s>", escapeHyphens(destination))
		return
	}
	page, _, _ := strings.Cut(destination, "#")
	target, ok := manPageOf(page)
	if ok && target.name != w.man.name {
		fmt.Fprintf(&w.out, " [%s]", escapeHyphens(target.String()))
	}
}

// renderCode writes code so that it can be copied from the man page: roff would otherwise typeset its hyphens and quotes.
func (w *roffWriter) renderCode(code *blackfriday.Node) {
	if code.Parent.Type == blackfriday.TableCell {
		code.Literal = bytes.ReplaceAll(code.Literal, []byte(`\|`), []byte("|"))
	}
	var roff strings.Builder
	w.md2man.RenderNode(&roff, code, true)
	literal := strings.NewReplacer("-", `\-`, "'", `\(aq`, "`", `\(ga`)
	w.out.WriteString(literal.Replace(roff.String()))
}

func (w *roffWriter) renderCodeBlock(block *blackfriday.Node) {
	w.out.WriteString("\n.sp\n.in +4n")
	w.renderCode(block)
	w.out.WriteString(".in\n")
	if block.Next != nil && block.Parent.Type == blackfriday.Item {
		w.out.WriteString(".sp\n")
	}
}

func escapeHyphens(text string) string {
	return strings.ReplaceAll(text, "-", `\-`)
}

// quoteArgument returns a text as one argument of a macro.
func quoteArgument(text string) string {
	return `"` + strings.NewReplacer(`\`, `\e`, `"`, `\(dq`).Replace(text) + `"`
}
