"""The shell blocks of the pages, and which of them were executed."""

import os
import textwrap

DOCS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "..", "docs", "operate")
PAGES = ("runbook", "backup", "operations")
#: Blocks in these languages are not commands.
NOT_COMMANDS = ("text", "properties", "json", "yaml")
#: Sections whose blocks are not executed, by a command that they contain.
EXEMPT = {
    "cargo build": "builds the binary under test, as .ci/run does",
    "release/archive": "installs into /usr/local as root; release/check tests the archive",
    "systemctl enable": "installs a systemd unit as root",
}


def read_blocks(page):
    """The text of each shell block, by page, heading and position under that heading."""
    blocks, heading, language, lines = {}, "", None, []
    with open(os.path.join(DOCS, f"{page}.md"), encoding="utf-8") as file:
        for line in file:
            if not line.lstrip().startswith("```"):
                if language is not None:
                    lines.append(line)
                elif line.startswith("#"):
                    heading = line.lstrip("#").strip()
            elif language is None:
                language, lines = line.strip().removeprefix("```"), []
            else:
                if language not in NOT_COMMANDS:
                    position = sum(1 for key in blocks if key[1] == heading)
                    blocks[page, heading, position] = textwrap.dedent("".join(lines))
                language = None
    return blocks


class Pages:
    """The blocks of all pages."""

    def __init__(self):
        self.blocks = {key: text for page in PAGES for key, text in read_blocks(page).items()}
        self.executed = set()

    def check_coverage(self):
        """Fails if a block was neither executed nor exempted, or if an exemption is no longer needed."""
        left = {key: text for key, text in self.blocks.items() if key not in self.executed}
        missing = [key for key, text in left.items() if not any(command in text for command in EXEMPT)]
        assert not missing, "not executed: " + "; ".join(f"docs/operate/{page}.md, {heading}, block {n + 1}" for page, heading, n in missing)
        unused = [command for command in EXEMPT if not any(command in text for text in left.values())]
        assert not unused, f"exemptions without a block: {unused}"
        return f"{len(self.executed)} blocks executed, {len(left)} exempt"
