"""Seeded JAAS files and texts: well-formed ones, unusual ones, and damaged ones."""

import random
from dataclasses import dataclass

PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule"
SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule"
OTHER_CLASSES = ["com.example.PlainLoginModule", "PlainLoginModule", "com.sun.security.auth.module.JndiLoginModule",
                 "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule"]
#: System properties that both sides get.
PROPERTIES = {"shop.password": "filled-in", "blank": ""}
USERS = ["admin", "alice", "bob", "a.b-c", "zoë", "7up"]
#: Values as they are written, with their quotation marks.
VALUES = ['"one"', '"two"', '"three"', "word", "w0rd-x_y.z$", '"a b;}{=c"', r'"q\"uo\\te"', r'"\101\60\477\t\z"', '"pässwörd€"', '""',
          '"it\'s"', '"//no/*comment"', '"${shop.password}"', '"x${/}${shop.password}y"', '"${{kept}}"', '"${open"', '"x${blank}"',
          '" padded "', '"line\\\nbreak"']
ODD_VALUES = ["'single'", "123", "1st", "-dash", "a@b", "star*", "cut/here\n", '"open\n', '"${missing}"', '"${blank}"', "“typo”", "a+b",
              '"nul\\0x"', "true", ".dot"]
GAPS = [" ", " ", "\n", "\n    ", "\t", "\r\n", "\r", " // note\n", " /* a\n*b */ ", "/**/", " / lone slash\n", "\f"]
ODD_GAPS = ["\u00a0", " # hash\n", ",", " \\\n", "\u2003"]
FLAGS = ["required"] * 8 + ["REQUIRED", "Requisite", "optional", "sufficient", '"required"']
ODD_SECTIONS = ["OUTSIDE.KafkaServer", "kafkaserver", "outside.kafkaserver", '"outside.KafkaServer"', "'outside.KafkaServer'",
                "KafkaServer", "9"]


@dataclass
class Case:
    """A JAAS file, the `sasl.jaas.config` of the listener OUTSIDE, and the PLAIN messages to try on both listeners."""

    file: str
    text: str | None
    messages: set[bytes]


class Generator:
    """Makes one case."""

    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.oddity = self.random.choice([0.0, 0.0, 0.0, 0.01, 0.02, 0.05])
        self.messages: set[bytes] = set()

    def pick(self, usual: list[str], odd: list[str], weight: float = 1.0) -> str:
        """Mostly a usual choice."""
        return self.random.choice(odd if self.random.random() < self.oddity * weight else usual)

    def gap(self) -> str:
        """What stands between two tokens."""
        return self.pick(GAPS, ODD_GAPS, 0.2)

    def option(self) -> str:
        """A user. The password as it is written is tried too: it must not be accepted where it means something else."""
        user, value = self.random.choice(USERS), self.pick(VALUES, ODD_VALUES, 2)
        for password in (value, value.strip("\"'\n"), value.strip("\"' "), "filled-in"):
            self.messages.add(f"\0{user}\0{password}".encode())
        name = self.pick([f"user_{user}"] * 4 + [f'"user_{user}"'], [f"USER_{user}", f"user_{user}@x", f"'user_{user}'", "42"])
        return name + self.random.choice(["=", "=", " = ", "=\n"]) + value

    def module(self, classes: list[str]) -> str:
        """A login module with its semicolon."""
        words = [self.pick(classes, OTHER_CLASSES), self.pick(FLAGS, ["needed", ""])]
        words += [self.option() for _ in range(self.random.randint(0, 4))]
        return "".join(word + self.gap() for word in words) + self.pick([";"], ["", ";;"])

    def section(self, name: str) -> str:
        """A section with its semicolon."""
        modules = [self.module([PLAIN, PLAIN, PLAIN, SCRAM]) + self.gap() for _ in range(self.random.choice([1] * 12 + [2] * 5 + [3, 0]))]
        return f"{self.pick([name], ODD_SECTIONS, 2)}{self.gap()}{{{self.gap()}{''.join(modules)}}}{self.pick([';'], [''])}\n"

    def damaged(self, text: str) -> str:
        """Sometimes with one character lost or added."""
        if self.random.random() >= self.oddity * 4:
            return text
        at = self.random.randrange(len(text))
        return text[:at] + self.random.choice(["", '"', ";", "/", "\\", "*", "}", "\n"]) + text[at + self.random.randint(0, 1):]

    def case(self) -> Case:
        """The whole case."""
        optional = ["outside.KafkaServer", "main.KafkaServer", "other.KafkaServer", "KafkaClient"]
        names = ["KafkaServer"] + [name for name in optional if self.random.random() < 0.3]
        self.random.shuffle(names)
        file = self.pick([""], ["\ufeff"]) + self.damaged("".join(self.section(name) for name in names))
        text = None
        if self.random.random() < 0.4:
            self.oddity = self.random.choice([0.0, 0.05, 0.15])
            text = self.damaged(self.module([PLAIN] * 12 + [SCRAM])).strip(" \t\r\n\f")
        return Case(file, text, self.messages)
