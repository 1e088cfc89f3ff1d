package main

import (
	"regexp"
	"strings"

	"github.com/russross/blackfriday/v2"
)

// extensions are the features of GitHub's Markdown that the manual uses.
const extensions = blackfriday.NoIntraEmphasis | blackfriday.Tables | blackfriday.FencedCode | blackfriday.SpaceHeadings

var (
	// inlineCode matches what help texts mean as code: a quoted command, or a flag.
	inlineCode = regexp.MustCompile(`"postraft [^"]*"|\B--[a-z][a-z0-9-]*`)

	listMarker = regexp.MustCompile(`^(-|\d{1,2}\.) `)

	markdownEscaper = strings.NewReplacer(`\`, `\\`, "`", "\\`", `*`, `\*`, `<`, `\<`, `[`, `\[`, `]`, `\]`)
)

// parseMarkdown returns the syntax tree of a page.
func parseMarkdown(text string) *blackfriday.Node {
	return blackfriday.New(blackfriday.WithExtensions(extensions)).Parse([]byte(reindentLists(text)))
}

// reindentLists indents the content of list items by four spaces, which blackfriday requires. CommonMark aligns it with the
// text after the item's marker instead.
func reindentLists(text string) string {
	var out strings.Builder
	padding := ""
	inCodeBlock := false
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "```") {
			inCodeBlock = !inCodeBlock
		}
		marker := listMarker.FindString(line)
		switch {
		case strings.HasPrefix(line, " "):
			out.WriteString(padding)
		case marker != "" && !inCodeBlock:
			padding = strings.Repeat(" ", 4-len(marker))
		case line != "\n":
			padding = ""
		}
		out.WriteString(line)
	}
	return out.String()
}

// nodesOfType returns the nodes of one type in a tree, in the order of the text.
func nodesOfType(root *blackfriday.Node, nodeType blackfriday.NodeType) []*blackfriday.Node {
	var nodes []*blackfriday.Node
	root.Walk(func(node *blackfriday.Node, entering bool) blackfriday.WalkStatus {
		if entering && node.Type == nodeType {
			nodes = append(nodes, node)
		}
		return blackfriday.GoToNext
	})
	return nodes
}

// plainText returns the text of a node without its markup.
func plainText(root *blackfriday.Node) string {
	var text strings.Builder
	root.Walk(func(node *blackfriday.Node, _ bool) blackfriday.WalkStatus {
		text.Write(node.Literal)
		return blackfriday.GoToNext
	})
	return text.String()
}

// helpToMarkdown converts the plain text of a help message.
func helpToMarkdown(text string) string {
	var out strings.Builder
	done := 0
	for _, match := range inlineCode.FindAllStringIndex(text, -1) {
		out.WriteString(markdownEscaper.Replace(text[done:match[0]]))
		out.WriteString("`" + strings.Trim(text[match[0]:match[1]], `"`) + "`")
		done = match[1]
	}
	out.WriteString(markdownEscaper.Replace(text[done:]))
	return out.String()
}

// sentence capitalizes a phrase of the help, which is ASCII, and ends it with a full stop.
func sentence(phrase string) string {
	if phrase == "" {
		return ""
	}
	return strings.ToUpper(phrase[:1]) + strings.TrimSuffix(phrase[1:], ".") + "."
}
