// Returns the faults of the present page.
(async () => {
  const faults = [], root = document.documentElement;
  if (document.scripts.length) faults.push("the page has a script");
  if (root.scrollWidth > root.clientWidth) faults.push("the page scrolls sideways");
  const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT), range = new Range();
  while (texts.nextNode()) {
    // A line may end at a hyphen or a slash. A word of more than 28 characters may not fit on a phone.
    for (const word of texts.currentNode.data.matchAll(/[\w@.]+/g)) {
      range.setStart(texts.currentNode, word.index);
      range.setEnd(texts.currentNode, word.index + word[0].length);
      const lines = new Set([...range.getClientRects()].filter(r => r.width).map(r => r.top));
      if (lines.size > 1 && word[0].length <= 28) faults.push("broken word " + word[0]);
    }
  }
  if (!window.axe) return faults;
  const found = await axe.run({resultTypes: ["violations"], preload: false});
  return faults.concat(found.violations.map(v => `axe-core: ${v.id} in ${v.nodes[0].html}`));
})()
