"""Generates SASL messages with JWTs, and the JWKS documents that go with them: every variation alone, then random combinations."""

import base64
import dataclasses
import hashlib
import hmac
import json
import random
import time
from collections.abc import Callable, Iterator

from harness.tokens import encoded

#: What Kafka accepts and Klamm rejects. docs/operate/oauth.md has the same list.
DIFFERENCES = {
    "json": "text that is not valid JSON or not UTF-8",
    "depth": "JSON nested more than 1000 levels deep",
    "nested": "nested JWTs",
    "time": "times beyond 64 bits",
    "rsa": "RSA keys above 8192 bits, or with an exponent above 33 bits",
    "principal": "a principal claim that is not a well-formed string",
    "duplicate": "duplicate claims in unsecured tokens",
}
#: Name -> (type for Reference.java, algorithms).
KEYS = {
    "rsa": ("RSA 2048 65537", ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512"]),
    "rsa-e3": ("RSA 2056 3", ["RS256", "PS256"]), "rsa-2047": ("RSA 2047 65537", ["RS256"]), "rsa-1024": ("RSA 1024 65537", ["RS256"]),
    "rsa-big-e": (f"RSA 2048 {(1 << 40) + 15}", ["RS256"]),
    "p256": ("EC secp256r1", ["ES256", "ES384"]), "p384": ("EC secp384r1", ["ES384", "ES256"]), "p521": ("EC secp521r1", ["ES512", "ES256"]),
    "ed25519": ("Ed25519", ["EdDSA"]), "ed448": ("Ed448", ["EdDSA"]),
}
SECRETS = {"oct-64": 64, "oct-32": 32, "oct-31": 31}
MODULE = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required"
#: Name -> (keys after `sasl.oauthbearer.`, JAAS options). Those without keys accept unsecured tokens.
LISTENERS = {
    "strict": ({"expected.audience": "kafka, other", "expected.issuer": "https://issuer.test"}, ""),
    "lax": ({"clock.skew.seconds": "900", "sub.claim.name": "name", "scope.claim.name": "scp"}, ""),
    "unsecured": ({}, ""),
    "scoped": ({}, 'unsecuredValidatorRequiredScope="a" unsecuredValidatorPrincipalClaimName="name" '
                   'unsecuredValidatorAllowableClockSkewMs="900000"'),
}
#: JSON values of every type; `None` removes the member.
VALUES = [None, "null", "true", "7", '""', '" "', '"text"', "[]", '["text"]', "[null]", "[7]", "{}"]


@dataclasses.dataclass
class Case:
    """One authentication. Members are JSON text, so that they can be malformed."""

    listener: str
    key: str
    alg: str
    header: dict[str, str]
    claims: dict[str, str]
    jwk: dict[str, str]
    before: list[str] = dataclasses.field(default_factory=list)
    #: By stage: `header`, `claims`, `document`, `signature`, `token`, `message`.
    edits: dict[str, Callable] = dataclasses.field(default_factory=dict)
    variations: list[str] = dataclasses.field(default_factory=list)
    differences: set[str] = dataclasses.field(default_factory=set)


Variation = tuple[str, Callable[[Case], object], str]


def as_object(members: dict[str, str]) -> str:
    """An object from members that are already JSON."""
    return "{" + ",".join(f'"{name}":{value}' for name, value in members.items()) + "}"


def decoded(text: str) -> bytes:
    """The opposite of `encoded`."""
    return base64.urlsafe_b64decode(text + "==")


def member(part: str, name: str, value: str | None, difference: str = "") -> Variation:
    """Sets or removes a member. `@N` in the value is the time N seconds from now."""
    def apply(case: Case) -> None:
        members = getattr(case, part)
        if value is None:
            members.pop(name, None)
        else:
            members[name] = str(int(time.time()) + int(value[1:])) if value.startswith("@") else value
    return f"{part}.{name}={(value or 'absent')[:40]}", apply, difference


def edit(stage: str, label: str, function: Callable, difference: str = "") -> Variation:
    """Changes the bytes of a stage."""
    return f"{stage}: {label}", lambda case: case.edits.update({stage: function}), difference


def claim_variations() -> Iterator[Variation]:
    """Types, times and spellings of claims."""
    for name in ("sub", "name", "iss", "aud", "exp", "iat", "nbf", "jti", "scope", "scp"):
        for value in VALUES:
            yield member("claims", name, value, "principal" if name in ("sub", "name") and value in ("null", "true") else "")
    for name in ("exp", "iat", "nbf"):
        for value in ("@-5000", "@-300", "@300", "@5000", "-1", "0", "4e9", "4.1E+9", "4000000000.5", "1e-3", '"4000000000"'):
            yield member("claims", name, value)
        for value in ("1e19", "1e400", "-1e400", "9223372036854775807", "9300000000000000", str((1 << 64) + 4_000_000_000), str(1 << 64)):
            yield member("claims", name, value, "time")
    for name in ("sub", "name"):
        for value in (r'" ann\t"', r'"\u00a0ann\u2003"', r'"\u0001"', r'"\ud83d\ude00 \u00e4"', '"åsa"'):
            yield member("claims", name, value)
        yield member("claims", name, r'"a\ud83d"', "principal")
    for value in ('"other"', '"Kafka"', '"kafka "', '["x","kafka"]', '["kafka",null]', '["kafka",7]', '[["kafka"]]', r'"\u006bafka"'):
        yield member("claims", "aud", value)
    yield member("claims", "iss", '"https://issuer.test/"')
    for name in ("scope", "scp"):
        for value in ('"a b"', '" a "', '["a","b"]', '["a"," a"]', '["a",""]', '["a",7]', '["a b"]'):
            yield member("claims", name, value)
    for value in ("1e-3", "1e999", "-0", "123456789012345678901", r'"\ud83d"', r'"\u0000\/"', "[" * 900 + "]" * 900, '{"a":{"a":1},"b":{"a":1}}',
                  '"' + "x" * 100_000 + '"', r'{"a\":":1,"a":"\\"}'):
        yield member("claims", "extra", value)
    yield member("claims", "extra", "[" * 1100 + "]" * 1100, "depth")
    for value in ("01", "1.", "+1", "NaN", "'a'", '"\t"', r'"\x"', "[1,]", "[1 2]"):
        yield member("claims", "extra", value, "json")
    for name, value in (("extra", '{"a":1,"a":1}'), ("extra", r'[{"a":1,"\u0061":2}]'), (r"s\u0075b", '"admin"'), (r"\u0065xp", "4000000000")):
        yield member("claims", name, value, "duplicate")


def header_variations() -> Iterator[Variation]:
    """Header parameters, and the encodings around them."""
    for name in ("alg", "kid", "crit", "cty", "typ", "x5t", "x5t#S256", "b64", "jwk"):
        for value in VALUES:
            yield member("header", name, value)
    for name, value in (("alg", '"none"'), ("alg", '"rs256"'), ("alg", '"HS256"'), ("alg", '"ES256K"'), ("crit", '["b64"]'), ("crit", '["exp"]'),
                        ("crit", '["b64","x"]'), ("b64", "false"), ("cty", '"jwt"'), ("cty", '"application/JWT"'), ("zip", '"DEF"')):
        yield member("header", name, value)
    yield member("header", r"\u0061lg", '"none"', "duplicate")
    for stage in ("header", "claims", "document"):
        yield edit(stage, "white space", lambda text: b" \r\n" + text.replace(b",", b" ,\n\t", 1) + b"\n")
        yield edit(stage, "array", lambda text: b"[" + text + b"]")
        yield edit(stage, "truncated", lambda text: text[:-1])
        yield edit(stage, "empty", lambda text: b"")
        yield edit(stage, "byte order mark", lambda text: b"\xef\xbb\xbf" + text, "json")
        yield edit(stage, "trailing comma", lambda text: text[:-1] + b",}", "json")
        yield edit(stage, "trailing text", lambda text: text + b"{}", "json")
        yield edit(stage, "Latin-1", lambda text: text[:-1] + b',"city":"K\xf6ln"}', "json")
    yield edit("signature", "one bit", lambda proof: proof[:-1] + bytes(byte ^ 1 for byte in proof[-1:]))
    yield edit("signature", "zeros", lambda proof: bytes(len(proof)))
    yield edit("signature", "shorter", lambda proof: proof[:-1])
    yield edit("signature", "leading zero", lambda proof: b"\0" + proof)
    yield edit("signature", "absent", lambda proof: b"")
    yield edit("token", "padding", lambda token: token + b"==")
    yield edit("token", "skipped character", lambda token: token + b"~")
    yield edit("token", "standard alphabet", lambda token: token[:-40] + token[-40:].replace(b"-", b"+").replace(b"_", b"/"))
    yield edit("token", "fourth part", lambda token: token + b".")
    yield edit("token", "two parts", lambda token: token.rsplit(b".", 1)[0])
    yield edit("token", "padded header", lambda token: token.replace(b".", b"=.", 1))
    for ending in (b"\n", b" ", b"\x01trace=1 2", b"\x01trace_id=1", b"\x01trace=", b"\x01trace=\xc3\xa4", b"\x01auth=Bearer x", b"\x01"):
        yield edit("token", f"followed by {ending!r}", lambda token, ending=ending: token + ending)
    for old, new in ((b"Bearer ", b"bEARER   "), (b"Bearer ", b"Bearer\t"), (b"Bearer", b"Basic"), (b"n,,", b"n,a=alice,"), (b"n,,", b"n,a=bob,"),
                     (b"n,,", b"n,a=,"), (b"n,,", b"y,,"), (b"auth=", b"auth=Bearer x\x01auth=")):
        yield edit("message", f"{new!r}", lambda message, old=old, new=new: message.replace(old, new, 1))


def key_variations(keys: dict[str, dict], certificates: dict[str, bytes]) -> Iterator[Variation]:
    """Members of the key, its neighbours, and its certificate."""
    for name in ("kid", "use", "alg", "key_ops", "kty", "x5c", "x5t", "x5u", "d", "crv", "e", "x"):
        for value in VALUES:
            yield member("jwk", name, value, "rsa" if name == "e" else "")
    for name, value in (("use", '"sig"'), ("use", '"enc"'), ("key_ops", '["verify"]'), ("key_ops", '["sign",7,"verify"]'), ("key_ops", '"verify"'),
                        ("alg", '"RS512"'), ("kty", '"rsa"'), (r"k\u0074y", '"RSA"'), ("extra", "1e999"), ("e", '"AAEAAQ"')):
        yield member("jwk", name, value)

    def respell(spell: Callable[[bytes], str]) -> Callable[[Case], None]:
        def apply(case: Case) -> None:
            for name in ("n", "e", "k") + (("x", "y") if case.key.startswith("p") else ()):
                if name in keys[case.key]:
                    case.jwk[name] = json.dumps(spell(decoded(keys[case.key][name])))
        return apply

    yield "key: standard base64", respell(lambda number: base64.b64encode(number).decode()), ""
    yield "key: line breaks", respell(lambda number: base64.encodebytes(number).decode()), ""
    yield "key: leading zero", respell(lambda number: encoded(b"\0" + number)), ""
    yield "key: no leading zeros", respell(lambda number: encoded(number.lstrip(b"\0"))), ""
    for other in keys:
        for extra in ({"kid": "k"}, {"kid": "old"}, {}, {"kid": "k", "alg": "RS512"}, {"kid": "k", "use": "enc"}):
            text = json.dumps({**keys[other], **extra})
            yield f"after key {other} {extra}", lambda case, text=text: case.before.append(text), ""
    for text in ("null", "7", "{}", '{"kty":"RSA","kid":"k","n":"AQAB","e":"AQAB"}', '{"kty":"OKP","kid":"k","crv":"X25519","x":"' + "A" * 43 + '"}'):
        yield f"after key {text[:40]}", lambda case, text=text: case.before.append(text), ""

    def certified(own: bool, thumbprint: str = "", digest: str = "sha1") -> Callable[[Case], None]:
        def apply(case: Case) -> None:
            der = certificates.get(case.key if own else "rsa-e3", certificates["rsa"])
            case.jwk["x5c"] = json.dumps([base64.b64encode(der).decode()])
            if thumbprint:
                case.header[thumbprint] = json.dumps(encoded(hashlib.new(digest, der).digest()))
        return apply

    yield "x5c", certified(True), ""
    yield "x5c of another key", certified(False), ""
    for name in ("x5t", "x5t#S256"):
        for digest in ("sha1", "sha256"):
            yield f"x5c and {name} by {digest}", certified(True, name, digest), ""
    yield "no kid anywhere", lambda case: (case.header.pop("kid", None), case.jwk.pop("kid", None)), ""
    yield "nested JWT", lambda case: case.edits.update({"nest": bytes}), "nested"


class Generator:
    """Builds cases. `sign(key, alg, message)` signs with a private key."""

    def __init__(self, seed: int, keys: dict[str, dict], certificates: dict[str, bytes], sign: Callable[[str, str, bytes], bytes]):
        self.random, self.sign = random.Random(seed), sign
        self.keys = {**keys, **{name: {"kty": "oct", "k": encoded(self.random.randbytes(size))} for name, size in SECRETS.items()}}
        self.of_tokens = [*claim_variations(), *header_variations()]
        self.of_keys = list(key_variations(self.keys, certificates))

    def case(self, listener: str, key: str, alg: str, variations: list[Variation]) -> Case:
        """A valid token for a listener, with variations."""
        now, is_signed = int(time.time()), bool(LISTENERS[listener][0])
        claims = {"sub": '"alice"', "name": '"bob"', "iss": '"https://issuer.test"', "iat": str(now - 120), "exp": str(now + 2000), "scope": '"a"'}
        if listener == "strict":
            claims["aud"] = '"kafka"'
        jwk = {name: json.dumps(value) for name, value in {**self.keys[key], "kid": "k"}.items()}
        alg = alg if is_signed else "none"
        case = Case(listener, key, alg, {"alg": f'"{alg}"', "kid": '"k"'}, claims, jwk)
        case.differences = {"rsa"} if key == "rsa-big-e" else set()
        for label, apply, difference in variations:
            apply(case)
            case.variations.append(label)
            if difference and not (difference == "duplicate" and is_signed):
                case.differences.add(difference)
        return case

    def cases(self, combinations: int) -> Iterator[Case]:
        """Every algorithm, every variation alone, then random combinations."""
        signers = [(key, alg) for key, (_, algs) in KEYS.items() for alg in algs]
        signers += [(key, alg) for key in SECRETS for alg in ("HS256", "HS384", "HS512")]
        for key, alg in signers:
            yield self.case("strict", key, alg, [])
        for variation in self.of_tokens:
            for listener in LISTENERS:
                yield self.case(listener, "rsa", "RS256", [variation])
        good = [("rsa", "PS256"), ("p256", "ES256"), ("p384", "ES384"), ("p521", "ES512"), ("ed25519", "EdDSA"), ("ed448", "EdDSA"), ("oct-64", "HS256")]
        for variation in self.of_keys + [one for one in self.of_tokens if one[0].startswith("signature")]:
            for key, alg in (("rsa", "RS256"), self.random.choice(good[1:])):
                yield self.case("strict", key, alg, [variation])
        for _ in range(combinations):
            variations = self.random.sample(self.of_keys, self.random.randint(1, 3)) + self.random.sample(self.of_tokens, self.random.randint(0, 1))
            yield self.case(self.random.choice(["strict", "strict", "lax"]), *self.random.choice(good), variations)

    def render(self, case: Case) -> tuple[bytes, bytes]:
        """The client's first SASL message, and the JWKS document."""
        def staged(stage: str, data: bytes) -> bytes:
            return case.edits.get(stage, bytes)(data)

        def signed(header: dict[str, str], payload: bytes) -> bytes:
            message = f"{encoded(staged('header', as_object(header).encode()))}.{encoded(payload)}".encode()
            if case.alg.startswith("HS"):
                proof = hmac.digest(decoded(self.keys[case.key]["k"]), message, f"sha{case.alg[2:]}")
            else:
                proof = b"" if case.alg == "none" else self.sign(case.key, case.alg, message)
            return message + b"." + encoded(staged("signature", proof)).encode()

        token = signed(case.header, staged("claims", as_object(case.claims).encode()))
        if "nest" in case.edits:
            token = signed({**case.header, "cty": '"JWT"'}, token)
        document = as_object({"keys": "[" + ",".join([*case.before, as_object(case.jwk)]) + "]"})
        return staged("message", b"n,,\x01auth=Bearer " + staged("token", token) + b"\x01\x01"), staged("document", document.encode())
