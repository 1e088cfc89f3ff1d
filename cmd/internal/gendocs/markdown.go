package main

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/russross/blackfriday/v2"
)

// extensions are the features of GitHub's Markdown that the manual uses.
const extensions = blackfriday.NoIntraEmphasis | blackfriday.Tables | blackfriday.SpaceHeadings

var (
	// inlineCode matches what help texts mean as code: a quoted command, or a flag.
	inlineCode = regexp.MustCompile(`"postraft [^"]*"|\B--[a-z][a-z0-9-]*`)

	listMarker = regexp.MustCompile(`^(-|\d{1,2}\.) `)

	markdownEscaper = strings.NewReplacer(`\`, `\\`, "`", "\\`", `*`, `\*`, `<`, `\<`, `[`, `\[`, `]`, `\]`)
)

// parseMarkdown returns the syntax tree of a page.
//
// go-md2man needs a tree from blackfriday, which predates CommonMark and misreads code blocks and indentation in lists. So
// code blocks are taken out of the text, and put into the tree afterwards.
func parseMarkdown(text string) *blackfriday.Node {
	text, blocks := extractCodeBlocks(text)
	root := blackfriday.New(blackfriday.WithExtensions(extensions)).Parse([]byte(reindentLists(text)))
	for _, paragraph := range nodesOfType(root, blackfriday.Paragraph) {
		if block := blocks[plainText(paragraph)]; block != nil {
			paragraph.InsertBefore(block)
			paragraph.Unlink()
		}
	}
	return root
}

// extractCodeBlocks replaces each fenced code block by a placeholder. It returns the blocks by their placeholders.
func extractCodeBlocks(text string) (string, map[string]*blackfriday.Node) {
	var out strings.Builder
	blocks := map[string]*blackfriday.Node{}
	var block *blackfriday.Node
	var blockIndent string
	for line := range strings.Lines(text) {
		indent, info, hasFence := strings.Cut(line, "```")
		isFence := hasFence && strings.TrimSpace(indent) == ""
		switch {
		case isFence && block == nil:
			block = blackfriday.NewNode(blackfriday.CodeBlock)
			block.Info = []byte(strings.TrimSpace(info))
			blockIndent = indent
			placeholder := fmt.Sprintf("CODEBLOCK%d", len(blocks))
			blocks[placeholder] = block
			out.WriteString("\n" + indent + placeholder + "\n\n")
		case isFence:
			block = nil
		case block != nil:
			block.Literal = append(block.Literal, strings.TrimPrefix(line, blockIndent)...)
		default:
			out.WriteString(line)
		}
	}
	return out.String(), blocks
}

// reindentLists indents the content of list items by four spaces. CommonMark aligns it with the text after the marker instead.
func reindentLists(text string) string {
	var out strings.Builder
	padding := ""
	for line := range strings.Lines(text) {
		if marker := listMarker.FindString(line); marker != "" {
			padding = strings.Repeat(" ", 4-len(marker))
		}
		if strings.HasPrefix(line, " ") {
			out.WriteString(padding)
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
