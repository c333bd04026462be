// Evaluates to the flaws of what the page shows now, one to a line.
(() => {
	const dialog = document.querySelector("dialog[open]");
	const root = dialog ?? document.documentElement;
	const shown = (selector) => Array.from(root.querySelectorAll(selector)).filter((node) => node.checkVisibility());
	const flaws = [];

	const raw = /.*(\[object |\b(undefined|null|NaN|Infinity|Invalid Date|true|false)\b).*/;
	for (const text of [root.innerText, ...shown("[title]").map((node) => node.title)]) {
		if (raw.test(text)) {
			flaws.push(`raw value: ${text.match(raw)[0]}`);
		}
	}

	for (const node of [root, ...shown("section, .scroll, td")]) {
		if (node.scrollWidth > node.clientWidth + 1) {
			flaws.push(`${node.localName} overflows by ${node.scrollWidth - node.clientWidth} px: ${node.innerText.slice(0, 80)}`);
		}
	}

	// Every screen has room for a word of this length, so one that breaks is in a squeezed column.
	const longestWord = 24;
	const range = document.createRange();
	for (const node of shown("td, .key")) {
		const texts = document.createTreeWalker(node, NodeFilter.SHOW_TEXT);
		while (texts.nextNode()) {
			const text = texts.currentNode;
			for (const { 0: word, index } of text.data.matchAll(/[a-z]\w+/gi)) {
				range.setStart(text, index);
				range.setEnd(text, index + word.length);
				const isBroken = new Set(Array.from(range.getClientRects(), (box) => box.top)).size > 1;
				if (isBroken && word.length <= longestWord && !text.parentElement.closest(".spoken")) {
					flaws.push(`"${word}" breaks in: ${node.innerText.slice(0, 80)}`);
				}
			}
		}
	}
	return flaws.join("\n");
})();
