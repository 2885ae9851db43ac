"""An OpenID Connect provider for specs, whose keys and tokens come from PyJWT. Prints its port.

POST /sign {key, claims, header}   -> a token
POST /set {keys, metadata, ...}    -> the state, after these changes
"""
import base64, hashlib, hmac, json, ssl, sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import jwt
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa

MAKERS = {
    "rsa": ("RS256", lambda: rsa.generate_private_key(65537, 2048)),
    "short": ("RS256", lambda: rsa.generate_private_key(65537, 2047)),
    "ec": ("ES256", lambda: ec.generate_private_key(ec.SECP256R1())),
    "ed": ("EdDSA", ed25519.Ed25519PrivateKey.generate),
}
keys, state = {}, {"keys": [], "fields": {}, "metadata": {}, "status": 200, "fetches": 0}


def key_of(name):
    """The algorithm and the private key for a name such as ec2."""
    algorithm, make = MAKERS[name.rstrip("0123456789")]
    if name not in keys:
        keys[name] = make()
    return algorithm, keys[name]


def jwk_of(name):
    algorithm, key = key_of(name)
    text = jwt.algorithms.get_default_algorithms()[algorithm].to_jwk(key.public_key())
    return {**json.loads(text), "kid": name, **(state["fields"] or {}).get(name, {})}


def encode(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=")


def sign(request):
    algorithm, key = key_of(request["key"])
    header = {"kid": request["key"], "alg": algorithm, **(request.get("header") or {})}
    header = {name: value for name, value in header.items() if value is not False}
    if header["alg"] == algorithm:
        return jwt.encode(request["claims"], key, algorithm, header)
    # PyJWT refuses to make tokens whose header lies.
    signed = encode(json.dumps(header).encode()) + b"." + encode(json.dumps(request["claims"]).encode())
    if header["alg"] == "HS256":
        pem = key.public_key().public_bytes(serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo)
        signature = hmac.new(pem, signed, hashlib.sha256).digest()
    elif header["alg"] == "none":
        signature = b""
    else:
        signature = jwt.algorithms.get_default_algorithms()[algorithm].sign(signed, key)
    return (signed + b"." + encode(signature)).decode()


class Handler(BaseHTTPRequestHandler):
    def answer(self, value, status=200):
        body = json.dumps(value).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        url = "%s://%s" % (scheme, self.headers["Host"])
        if self.path == "/.well-known/openid-configuration":
            state["fetches"] += 1
            self.answer({"issuer": url + "/", "jwks_uri": url + "/keys", **(state["metadata"] or {})}, state["status"])
        else:
            self.answer({"keys": [jwk_of(name) for name in state["keys"]]})

    def do_POST(self):
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if self.path == "/set":
            for name in request.get("keys", []):  # here, so that no two threads make the same key
                key_of(name)
            state.update(request)
        self.answer(sign(request) if self.path == "/sign" else state)

    def log_message(self, *_):
        pass


server, scheme = ThreadingHTTPServer(("127.0.0.1", 0), Handler), "http"
if sys.argv[1:]:  # a certificate and its key
    context, scheme = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), "https"
    context.load_cert_chain(*sys.argv[1:])
    server.socket = context.wrap_socket(server.socket, server_side=True)
print(server.server_port, flush=True)
server.serve_forever()
