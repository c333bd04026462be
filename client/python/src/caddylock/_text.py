"""Cleaning of pasted settings, by the rules of the command line."""

import codecs
import re
import unicodedata

_LOOK_ALIKES = {
    '"': "“”„‟«»″",
    "'": "‘’‛‹›′´",
    ",": "‚،、､﹐",
    ";": "؛﹔",
    "-": "‐‑‒–—−﹣",
    ".": "。｡",
    ":": "∶꞉﹕",
    "/": "∕⁄",
}
_ASCII = {other: plain for plain, others in _LOOK_ALIKES.items() for other in others}


def normalize(text: str) -> str:
    """Replace look-alikes of ASCII characters, and drop invisible characters."""
    return "".join(map(_normalize_character, text))


def _normalize_character(char: str) -> str:
    if char.isascii():
        return char
    if char.isspace():
        return " "
    if char.isdecimal():
        return str(int(char))
    if "！" <= char <= "～":
        return unicodedata.normalize("NFKC", char)
    return "" if unicodedata.category(char) == "Cf" else _ASCII.get(char, char)


def _trim(text: str) -> str:
    return text.strip("".join(char for char in text if not normalize(char).strip()) + "\0")


def unquote(text: str) -> str:
    """Remove surrounding white space and one pair of quotes."""
    text = _trim(text)
    if len(text) >= 2 and normalize(text[0] + text[-1]) in ('""', "''"):
        return _trim(text[1:-1])
    return text


def value_of(variable: str, text: str) -> str:
    """Return the value in text, which may be a whole line that sets the variable."""
    line = rf"(?im)^[\s\ufeff]*(?:export\s+|set\s+|\$env:)?{variable}(?:[ \t]*[=:]|[ \t])(.*)$"
    found = re.search(line, text.replace("\r", "\n"))
    return unquote(found[1] if found else text)


def token_of(variable: str, text: str) -> str:
    """Like value_of, but also drop comments. One word is no comment: a token may begin with #."""
    value = value_of(variable, text.replace("\r", "\n"))
    if not re.search(r"[ \t\n]", value):
        return value
    return unquote(re.sub(r"(?m)(^|\s)(#|//[ \t]|;[ \t]).*", "", value))


def decode(content: bytes) -> str:
    """Return the text of a file. PowerShell writes UTF-16 with a byte order mark."""
    wide = content.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    return content.decode("utf-16" if wide else "utf-8", errors="replace")
