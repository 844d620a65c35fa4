"""Parses the DICOM audit messages that rsyslog wrote, one a line after the header's fields, and prints them as JSON."""

import json
import sys
import xml.etree.ElementTree as ET

with open(sys.argv[1], encoding="utf-8", newline="\n") as lines:
    # The last line may still be incomplete.
    for line in (line for line in lines if line.endswith("\n")):
        header, xml = line.split("\ufeff", 1)
        message = ET.fromstring(xml)
        objects = {
            it.get("ParticipantObjectTypeCodeRole"): it.get("ParticipantObjectID")
            for it in message.iter("ParticipantObjectIdentification")
        }
        fields = {
            "header": header.strip(),
            "number": int(objects["13"].rsplit("/", 1)[1]),
            "event": message.find("EventIdentification/EventID").get("csd-code"),
            "action": message.find("EventIdentification/EventTypeCode[@codeSystemName='99TESSERA']").get("csd-code"),
            "user": message.find("ActiveParticipant[@UserIsRequestor='true']").get("UserID"),
            "patient": objects.get("1"),
            "study": objects.get("3"),
        }
        print(json.dumps(fields))
