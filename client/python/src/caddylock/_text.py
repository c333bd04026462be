"""Cleaning of pasted settings."""

import codecs
import re
import unicodedata


def normalize(text: str) -> str:
    """Replace full-width characters and no-break spaces with plain ones."""
    return unicodedata.normalize("NFKC", text)


def unquote(text: str) -> str:
    """Remove surrounding white space and one pair of quotes."""
    text = text.strip()
    if len(text) >= 2 and text[0] + text[-1] in ('""', "''"):
        return text[1:-1].strip()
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


def check_no_secret(subject: str, value: str) -> None:
    """Reject a value that has swallowed the line of a secret, before any message quotes it."""
    # A path may end in such a name.
    if found := re.search(r"(LOCK_(?:ACCESS_TOKEN|SECRET))[\"']?[\s=:]", value.strip()):
        raise ValueError(
            f"{subject} contains the variable {found[1]}; "
            "give each variable its own line, and check the line ends of the environment file"
        )


def decode(content: bytes) -> str:
    """Return the text of a file. PowerShell writes UTF-16 with a byte order mark."""
    wide = content.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    return content.decode("utf-16" if wide else "utf-8-sig", errors="replace")
