"""docs/use/connectors/reference.md has the keys that a worker defines. With KLAMM_UPDATE_DOCS=1, the page is written."""

import os
import pathlib
import re

from support import ROOT, Platform, request

from check import check, main, true

HEAD = """# Keys of the connectors

<!-- Generated: KLAMM_UPDATE_DOCS=1 net/interop/run --only connector_reference -->

These are the definitions that `GET /connector-plugins/CLASS/config` returns. Each [connector's page](README.md) explains its behaviour.
"""


def row(key, choices):
    default = "required" if key["required"] else f"`{key['default_value']}`" if key["default_value"] else ""
    values = ", ".join(f"`{choice}`" for choice in choices if choice) or key["type"].lower()
    cells = (f"`{key['name']}`", values, default, re.sub(r"([<*])", r"\\\1", key["documentation"]))
    return "| " + " | ".join(cell.replace("|", "\\|").replace("\n", "\\n") for cell in cells) + " |\n"


@check("the-page-is-current", 120)
def current():
    url, tables = Platform("connect").urls["connect"] + "/connector-plugins", {}
    for name in sorted(plugin["class"] for plugin in request("GET", url, status=200).json()):
        validated = request("PUT", f"{url}/{name}/config/validate", {"connector.class": name, "topics": "t"}, status=200).json()["configs"]
        choices = {key["value"]["name"]: key["value"]["recommended_values"] for key in validated}
        keys = request("GET", f"{url}/{name}/config", status=200).json()
        tables[name] = [row(key, choices.get(key["name"], [])) for key in keys]
    common, sections = set.intersection(*map(set, tables.values())), {}
    for name, rows in tables.items():
        sections.setdefault("".join(line for line in rows if line not in common), []).append(name)
    text, columns = HEAD, "| key | values | default | meaning |\n|---|---|---|---|\n"
    if common:
        text += f"\n## All connectors\n\n{columns}{''.join(sorted(common))}"
    for table, names in sorted(sections.items(), key=lambda section: section[1][0].split(".")[-1]):
        text += f"\n## {names[0].split('.')[-1]}\n\n{', '.join(f'`{name}`' for name in names)}\n\n{columns}{table}"

    page = pathlib.Path(ROOT, "docs/use/connectors/reference.md")
    if os.environ.get("KLAMM_UPDATE_DOCS"):
        page.write_text(text, encoding="utf-8")
    true(page.read_text(encoding="utf-8") == text, "the page is outdated: set KLAMM_UPDATE_DOCS=1")


if __name__ == "__main__":
    main("klamm connect", "")
