<PRPA_IN201311UV02 xmlns="urn:hl7-org:v3">
  <id root="2.16.156.10011.2.5.1.1" extension="M1"/>
  <creationTime value="20260105090000"/>
  <processingCode code="P"/>
  <controlActProcess>
    <subject>
      <registrationRequest>
        <statusCode code="active"/>
        <subject1>
          <patient>
            <id>
              <item root="2.16.156.10011.1.11" extension="MZ7"/>
              <item root="2.16.156.10011.2.5.1.4" extension="P1"/>
            </id>
            <patientPerson>
              <id>
                <item root="2.16.156.10011.1.3" extension="000000198001010021"/>
              </id>
              <idCategory code="01"/>
              <name>
                <item>
                  <part value="测试患者"/>
                </item>
              </name>
              <administrativeGenderCode code="2"/>
              <birthTime value="19800101"/>
            </patientPerson>
          </patient>
        </subject1>
      </registrationRequest>
    </subject>
  </controlActProcess>
</PRPA_IN201311UV02>
